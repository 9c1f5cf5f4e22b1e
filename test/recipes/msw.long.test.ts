import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { installed } from '../support/application.ts'
import { startScramServer, type ScramServer } from '../support/scram-server.ts'
import { migrateApplication } from './crash-setup.ts'
import { installProject, type Project } from './project.ts'
import { snippet } from './snippet.ts'

const APP = `
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import { defineHandlers, defineJob, open, typed } from 'millrace'

export const mill = await open({ env: 'DATABASE_URL' })
export const db = drizzle(process.env.DATABASE_URL!)
export const invoices = pgTable('invoices', { id: integer() })
export const bill = defineJob('bill', { input: typed<{ order: number }>() })
export const handlers = defineHandlers().handle(bill, async ({ order }, run) => {
  const { rowCount } = await db.insert(invoices).values({ id: order }).onConflictDoNothing()
  // guard
  const headers = { 'idempotency-key': run.id }
  const response = await fetch('https://mail.example/send', { method: 'POST', headers, body: 'invoice' })
  if (!response.ok) throw new Error('not sent')
})`
const TEST = snippet('crash-tests.md', '// invoice.test.ts').replace('60_000', '240_000')

let project: Project
let server: ScramServer

beforeAll(async () => {
  project = await installProject('msw')
  symlinkSync(installed('vitest'), join(project.folder, 'node_modules/vitest'))
  project.write('vitest.config.js', "export default { test: { setupFiles: ['./setup.ts'] } }")
  project.write('setup.ts', snippet('crash-tests.md', '// setup.ts'))
  server = await startScramServer()
  await migrateApplication(server.url, 'create table invoices (id int primary key)')
})
afterAll(async () => {
  project[Symbol.dispose]()
  await server[Symbol.asyncDispose]()
})

test('the setup files and the test of the guide compile', async () => {
  symlinkSync(installed('@types/pg'), join(project.folder, '../node_modules/@types/pg'))
  project.write('app.ts', APP)
  project.write('invoice.test.ts', TEST)
  project.write('parallel.ts', snippet('crash-tests.md', 'VITEST_POOL_ID'))
  const flags = '--noEmit --strict --skipLibCheck --module nodenext --types node'
  expect(await project.run(`"${installed('.bin/tsc')}" ${flags} *.ts`)).toBe('')
})

test.for(['msw', 'msw-2'])(
  'with %s, the test of the guide passes, and finds a lost and a repeated mail',
  async (msw) => {
    project.write('invoice.test.ts', TEST.replaceAll("'msw", `'${msw}`))

    const output = await testApp(APP)
    expect(output).toMatch(/Tests +1 passed/)
    expect(output).not.toMatch(/code=|\[MSW\]/)
    await expect(testApp(APP.replace('// guard', 'if (rowCount === 0) return'))).rejects.toThrow(
      /a crash after the commit of .*invoices/,
    )
    await expect(testApp(APP.replace('run.id', 'crypto.randomUUID()'))).rejects.toThrow(
      "a crash after 'send' took effect",
    )
  },
)

function testApp(code: string): Promise<string> {
  project.write('app.ts', code)
  return project.run('node node_modules/vitest/vitest.mjs run', { TEST_DATABASE_URL: server.url })
}
