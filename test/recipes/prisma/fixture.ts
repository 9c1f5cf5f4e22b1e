import { after } from 'node:test'
import { forTenant, mill, prisma } from './db.ts'

export const TENANTS = ['acme', 'globex']

export async function resetTenants(): Promise<void> {
  for (const id of TENANTS) {
    await forTenant(id).tenant.deleteMany()
    await forTenant(id).tenant.create({ data: { id, webhookUrl: `https://${id}.invalid/` } })
  }
}

/** The amounts of the invoices that a tenant can see. */
export async function amountsOf(tenant: string): Promise<number[]> {
  const invoices = await forTenant(tenant).invoice.findMany({ orderBy: { cents: 'asc' } })
  return invoices.map(({ cents }) => cents)
}

// A forgotten fake must not reach the network.
globalThis.fetch = () => Promise.reject(new Error('fetch has no fake'))

after(() => Promise.all([mill.close(), prisma.$disconnect()]))
