// @module-tag slow
import { afterAll, beforeAll, expect, test } from 'vitest'
import { defineJob, migrations, open } from 'millrace'
import type { Mill } from 'millrace'
import { millrace, startMillrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { freshNamespace } from './namespace.ts'

const visit = defineJob('visit')
const schema = 'inside'
let database: FreshDatabase
let mill: Mill

beforeAll(async () => {
  database = await freshDatabase()
  await using tables = migrations(database.url, { schema })
  await tables.up()
  mill = await open(database.url, { schema })
})

afterAll(async () => {
  await mill.close()
  await database.drop()
})

const namespaceArgs = () => ['-d', database.url, '-s', schema]

test('jobs show aligns the lines of an error, and escapes its other control characters', async () => {
  const kind = defineJob('two lines', { queue: 'two lines', retry: { failures: 1 } })
  const { id } = await mill.enqueue(kind)
  for (const job of await mill.claim({ kinds: [kind] }))
    await job.fail(new Error('first\r\nsecond\u001B'))
  const { out } = await millrace(['jobs', 'show', id, ...namespaceArgs()])
  await mill.jobs.remove(id)
  expect(out).toMatch(/^error( +)first\n {5}\1second\\u001b$/m)
})

test('jobs explain says in one sentence why a job waits, with the details below', async () => {
  const { id } = await mill.enqueue(visit, undefined, { queue: 'quiet' })
  await mill.queues.pause('quiet')
  const { code, out } = await millrace(['jobs', 'explain', id, ...namespaceArgs()])
  expect(code).toBe(0)
  const [first, second] = out.split('\n')
  expect(first).toMatch(
    /^it is not running because queue "quiet" has been paused since \S+Z \(and 1 more\)$/,
  )
  expect(second).toBe('  also: no running worker takes kind "visit" from queue "quiet"')

  const json = await millrace(['jobs', 'explain', id, '--json', ...namespaceArgs()])
  expect(JSON.parse(json.out)).toMatchObject({ id, state: 'pending', reasons: [{}, {}] })
  const none = await millrace(['jobs', 'explain', '01ARZ3NDEKTSV4RRFFQ69G5FAV', ...namespaceArgs()])
  expect(none).toMatchObject({ code: 1, err: expect.stringContaining('UNKNOWN_JOB') })
})

test('stats prints a line for each queue and kind, or one JSON document', async () => {
  await mill.enqueue(visit, undefined, { queue: 'counted', delay: '1h' })
  const { code, out } = await millrace(['stats', ...namespaceArgs()])
  expect(code).toBe(0)
  expect(out).toMatch(/^queue +kind +due +oldest +scheduled/)
  expect(out).toMatch(/^counted +visit +0 +- +1 /m)
  expect(out).toMatch(/^total /m)
  expect(out).toMatch(/^next scheduled job in 60 min$/m)
  expect(out).toMatch(/0 workers, 0 of 0 slots busy\n$/)
  const json = await millrace(['stats', '--json', ...namespaceArgs()])
  expect(JSON.parse(json.out)).toMatchObject({ workers: { alive: 0 }, queues: expect.any(Array) })
})

test('stats --watch runs until it is interrupted, and prints one JSON line per update', async () => {
  const child = startMillrace(['stats', '--watch', '--every', '50ms', '--json', ...namespaceArgs()])
  let out = ''
  child.stdout.on('data', (chunk: Buffer) => {
    out += chunk.toString()
  })
  await until(() => out.split('\n').length > 3)
  const ended = new Promise<number | null>((resolve) => child.once('close', resolve))
  child.kill('SIGINT')
  expect(await ended).toBe(0)
  for (const line of out.trim().split('\n')) expect(JSON.parse(line)).toHaveProperty('total')
})

test('stats --attention lists what needs attention, and exits with 1 if there is anything', async () => {
  const found = await freshNamespace()
  const none = await millrace(['stats', '--attention', ...found.args])
  expect(none).toMatchObject({ code: 0, out: 'nothing needs attention\n' })

  await millrace(['enqueue', 'visit', '--queue', 'front', ...found.args])
  const { code, out } = await millrace(['stats', '--attention', ...found.args])
  expect(code).toBe(1)
  expect(out).toMatch(
    /^error front: no worker is alive, and 1 job is due, .* for visit, .*\n {2}Start a worker/,
  )
  const json = await millrace(['stats', '--attention', '--json', ...found.args])
  expect(json.code).toBe(1)
  expect(JSON.parse(json.out)).toMatchObject([{ code: 'no-worker', subject: 'front' }])
})

test('verify accepts a migrated database, and otherwise exits 1 and lists every difference', async () => {
  const valid = await millrace(['verify', ...namespaceArgs()])
  expect(valid).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^all \d+ statements match the database\n$/),
  })

  await runSql(database.url, 'alter table inside.workers rename column busy to active')
  const broken = await millrace(['verify', ...namespaceArgs()])
  const json = await millrace(['verify', '--json', ...namespaceArgs()])
  await runSql(database.url, 'alter table inside.workers rename column active to busy')

  expect(broken.code).toBe(1)
  expect(broken.out).toMatch(/^tell_worker:\d+:\d+: column "busy" /m)
  expect(broken.out).toMatch(
    /^ {2}alter table "inside"."workers" add column "busy" integer not null$/m,
  )
  expect(json.code).toBe(1)
  expect(JSON.parse(json.out).disagreements).toContainEqual(
    expect.objectContaining({ statement: 'tell_worker', line: expect.any(Number) }),
  )
  const none = await millrace(['verify', '-d', database.url, '-s', 'nowhere'])
  expect(none).toMatchObject({ code: 1, err: expect.stringContaining('NOT_MIGRATED') })
})
