import { readFileSync } from 'node:fs'
import { MIMEType } from 'node:util'
import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding.js'
import type { WorkerOptions } from 'millrace'
import { expect, test } from 'vitest'
import { loadCode } from '../docs/crashes/load.ts'
import { setup } from '../support/mill.ts'

const options = loadCode(['examples/saas/src/options.ts'])
const jobs = loadCode(['examples/saas/src/jobs.ts'], options.get('{ jobOptions, workflowOptions }'))
const userId = 'abcdef00-0000-4000-8000-000000000000'
const payment = { id: 'payment-1', userId, cents: 900 }

test('an upgrade runs while all mails and imports hang', async () => {
  const { mill } = await setup()
  const worker = mill.worker(options.get<WorkerOptions>('workerOptions'))
  let endOutage: (() => void) | undefined
  const outage = new Promise<void>((resolve) => (endOutage = resolve))
  let hung = 0
  for (const name of ['welcome', 'receipt', 'digest', 'reminders', 'importCsv']) {
    worker.handle(jobs.get(name), async () => {
      hung += 1
      await outage
      return { added: 0, skipped: 0 }
    })
    await mill.enqueue(jobs.get(name), { ...payment, uploadId: userId })
  }
  await mill.enqueue(jobs.get('importCsv'), { uploadId: userId })
  worker.handle(jobs.get('upgrade'), () => {})
  const running = worker.run({ until: 'idle' })
  try {
    await expect.poll(() => hung).toBe(3)
    const { id } = await mill.enqueue(jobs.get('upgrade'), payment)
    await expect.poll(() => mill.jobs.get(id)).toMatchObject({ state: 'completed' })
    expect(hung).toBe(3)
  } finally {
    endOutage?.()
    await running
  }
  expect(hung).toBe(6)
})

test('a payment with an uppercase UUID has the key of the reminders', async () => {
  const { mill } = await setup()
  const kind = jobs.get('reminders')
  const { id } = await mill.enqueue(kind, { userId })
  const schema = jobs.get<{ parse(body: object): typeof payment }>('Payment')
  const dedupKey = schema.parse({ ...payment, userId: userId.toUpperCase() }).userId
  await mill.jobs.cancel({ kind, dedupKey })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
})

// The example's own tests read whole files, with a parser that only the example installs.
const csv = loadCode(['examples/saas/src/csv.ts'], { MIMEType, getBOMEncoding, TextDecoder })

test('an upload is decoded strictly with its charset, by default UTF-8', () => {
  const decode = csv.get<(bytes: Buffer, type?: string) => string | undefined>('decode')
  const windows = Buffer.from('Zoë O\x92Neil', 'latin1')
  expect(decode(Buffer.from('Zoë O’Neil'))).toBe('Zoë O’Neil')
  expect(decode(windows, 'text/csv; charset=windows-1252')).toBe('Zoë O’Neil')
  expect(decode(windows, 'text/csv')).toBeUndefined()
  // Node's own TextDecoder reads this as a control character and an A.
  expect(decode(Buffer.from([0x81, 0x41]), 'text/csv; charset=euc-kr')).toBe('갂')
})

test.each(['First Name,Surname', 'Forename,Last Name', 'Given Name,Family Name', 'Name,Surname'])(
  'an import keeps the whole name under %s',
  (header) => {
    const columns = csv.get<(header: string[]) => string[]>('columnNames')(header.split(','))
    const findColumns = csv.get<(all: string[]) => { nameColumns: string[] }>('findColumns')
    const { nameColumns } = findColumns([...columns, 'email'])
    const cells = nameColumns.map((column) => ['Ana', 'Roe'][columns.indexOf(column)])
    expect(csv.get<(parts: unknown[]) => string>('wholeName')(cells)).toBe('Ana Roe')
  },
)

test('production runs the sources, with the commands of the README', () => {
  const { scripts } = JSON.parse(readFileSync('examples/saas/package.json', 'utf8'))
  for (const name of ['web', 'worker']) {
    expect(scripts[name]).toBe(`node src/${name}.ts`)
    expect(readFileSync('examples/saas/README.md', 'utf8')).toContain(scripts[name])
  }
})
