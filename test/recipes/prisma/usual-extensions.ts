import { prisma } from './db.ts'
import type { Prisma } from './generated/client.ts'

// The extensions that the guide warns about: they do not override `$transaction`.

async function asTenant<T>(tenant: string, query: Prisma.PrismaPromise<T>): Promise<T> {
  const setTenant = prisma.$executeRaw`select set_config('app.tenant', ${tenant}, true)`
  const [, result] = await prisma.$transaction([setTenant, query])
  return result
}

export const wrappingModels = (tenant: string) =>
  prisma.$extends({
    query: { $allModels: { $allOperations: ({ args, query }) => asTenant(tenant, query(args)) } },
  })

export const wrappingEverything = (tenant: string) =>
  prisma.$extends({ query: { $allOperations: ({ args, query }) => asTenant(tenant, query(args)) } })
