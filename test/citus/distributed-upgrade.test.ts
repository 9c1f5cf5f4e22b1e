import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import * as current from '../../src/index.ts'
import {
  builtVersion,
  NO_HISTORY,
  previousRelease,
  thisVersion,
} from '../torture/migrations/earlier-version.ts'
import { startCluster } from './cluster.ts'
import { holderOf, move } from './distributed.ts'
import { createShop, eventually } from './two-phase-shop.ts'

const release = previousRelease()
if (release === undefined) throw new Error(NO_HISTORY)
const folder = builtVersion(release)
const previous: typeof current = createRequire(join(folder, 'package.json'))('millrace')

const cluster = await startCluster()
afterAll(() => cluster.close())
const { coordinator, nodes } = cluster
const shop = await createShop(cluster)

// Release 0.8.0 refuses to distribute on Citus 15, so there is nothing to upgrade. Delete this with the next release.
const isCitus15 =
  (await coordinator.sql(`select where citus_version() like 'Citus 15.%'`)).length > 0
beforeEach(({ skip }) => skip(isCitus15))

const asApp = (url: string) => Object.assign(new URL(url), { username: 'app' }).href
const key = (input: string) => input.split(':')[0]

/** The same program on either version. An input is `<key>:<value>`. */
async function openApp({ open, defineJob, defineOutbox, defineStream, typed }: typeof current) {
  const input = typed<string>()
  const echo = { input, result: input }
  const mill = await open(asApp(coordinator.url()), { logger: false })
  const keyed = {
    pending: defineJob('pending', { ...echo, dedup: key }),
    live: defineJob('live', { ...echo, dedup: { key, scope: 'live' }, merge: 'keep' }),
    record: defineJob('record', {
      ...echo,
      dedup: { key, scope: 'record' },
      keep: { completed: '7d' },
    }),
  }
  const review = defineJob('review', { result: input, signals: { go: input } })
  const updates = defineOutbox('updates', { message: input, key: () => 'key', onDead: 'continue' })
  const sales = defineStream('sales', { data: input })
  return { mill, keyed, review, updates, sales }
}
type App = Awaited<ReturnType<typeof openApp>>

const OUTCOMES = [
  ['pending', 'replaced'],
  ['live', 'kept'],
  ['record', 'kept'],
] as const

/** Enqueues a job of each scope, in a transaction that also writes a distributed table. */
function enqueueKeyed({ mill, keyed }: App, input: string, origin = coordinator) {
  return shop.transaction(async (tx) => {
    await shop.order(tx, input)
    const results: current.EnqueueResult[] = []
    for (const [scope] of OUTCOMES) {
      const kind: current.JobKind = keyed[scope]
      await tx.query('savepoint attempt')
      await mill.in(tx).enqueue(kind, 'rolled back')
      await tx.query('rollback to attempt')
      results.push(await mill.in(tx).enqueue(kind, input))
    }
    return results
  }, asApp(origin.url()))
}

const duplicatesOf = (jobs: readonly current.EnqueueResult[]) =>
  OUTCOMES.map(([, outcome], index) => ({ id: jobs[index]?.id, outcome }))

async function resultsOf({ mill, keyed }: App, jobs: readonly current.EnqueueResult[]) {
  const worker = mill.worker()
  const kinds: readonly current.JobKind[] = Object.values(keyed)
  for (const kind of kinds) worker.handle(kind, (input) => input)
  await worker.start()
  const ended = await Promise.all(jobs.map(({ id }) => mill.jobs.wait(id)))
  await worker.stop()
  return ended.map((job) => ('result' in job ? job.result : job))
}

async function startReviewer({ mill, review }: App, name: string): Promise<current.Worker> {
  const worker = mill.worker().handle(review, async (_, run) => {
    const author = await run.step('draft', () => name)
    return `${author}, ${await run.waitFor('go')}, ${name}`
  })
  await worker.start()
  return worker
}

let old: App
let upgraded: App
let stored: readonly current.EnqueueResult[]
let oldReviewer: current.Worker
let reviews: readonly [string, string]
let applied: readonly string[]

// The old client and its worker stay open, and the role keeps the grants of the old version.
beforeAll(async () => {
  if (isCitus15) return
  await coordinator.sql('create role app login')
  const command = [join(folder, 'dist/cli/main.js'), '--database', coordinator.url(), 'migrate']
  execFileSync(process.execPath, [...command, 'up', '--distribute'])
  execFileSync(process.execPath, [...command, 'grants', '--role', 'app'])

  old = await openApp(previous)
  stored = await enqueueKeyed(old, 'stored:1')
  await old.mill.send(old.updates, 'before')
  await old.mill.publish(old.sales, 'before')
  reviews = [(await old.mill.enqueue(old.review)).id, (await old.mill.enqueue(old.review)).id]
  oldReviewer = await startReviewer(old, 'old')
  const suspended = `select from millrace.ready where kind = 'review' and run > 0`
  await vi.waitUntil(async () => (await coordinator.sql(suspended)).length === 2, 40_000)

  await using tables = current.migrations(coordinator.url())
  applied = (await tables.up()).applied
  upgraded = await openApp(current)
}, 300_000)
afterAll(() => Promise.all([old?.mill.close(), upgraded?.mill.close()]))

test('the upgrade applies the missing migrations, and every statement fits the result', async () => {
  expect(applied).toHaveLength(thisVersion().newest - release.newest)
  expect((await current.verify(coordinator.url())).disagreements).toEqual([])
})

test('each version resumes a workflow from before the upgrade, on a signal of the other', async () => {
  const [first, second] = reviews
  await upgraded.mill.signal(upgraded.review, first, 'go', 'new')
  expect(await upgraded.mill.jobs.wait(first)).toMatchObject({ result: 'old, new, old' })
  await oldReviewer.stop()
  const reviewer = await startReviewer(upgraded, 'new')
  await old.mill.signal(old.review, second, 'go', 'old')
  expect(await old.mill.jobs.wait(second)).toMatchObject({ result: 'old, old, new' })
  await reviewer.stop()
})

test('both versions continue a stream and an outbox in order', async () => {
  for (const [name, { mill, sales, updates }] of Object.entries({ upgraded, old })) {
    await mill.publish(sales, name)
    await mill.send(updates, name)
  }
  const expected = ['before', 'upgraded', 'old']
  const delivered: string[] = []
  for (const { mill, sales, updates } of [old, upgraded]) {
    await eventually(async () =>
      expect((await mill.streams.read(sales)).map(({ data }) => data)).toEqual(expected),
    )
    await mill
      .worker()
      .deliver(updates, (message) => void delivered.push(message))
      .start()
  }
  await eventually(() => expect(delivered).toEqual(expected))
})

test('both versions find the keys from before the upgrade', async () => {
  expect(await enqueueKeyed(old, 'stored:2')).toMatchObject(duplicatesOf(stored))
  expect(await enqueueKeyed(upgraded, 'stored:3')).toMatchObject(duplicatesOf(stored))
  expect(await resultsOf(upgraded, stored)).toEqual(['stored:3', 'stored:1', 'stored:1'])
})

test.each(['coordinator', 'holder', 'third node'] as const)(
  'in a transaction on the %s, each version finds the keys and runs the jobs of the other',
  async (place) => {
    const holder = await holderOf(cluster, 'millrace')
    const origin = { coordinator, holder, 'third node': nodes.find((node) => node !== holder) }
    for (const [name, first, second] of [
      [`old ${place}`, old, upgraded],
      [`new ${place}`, upgraded, old],
    ] as const) {
      const jobs = await enqueueKeyed(first, `${name}:1`, origin[place])
      const duplicates = await enqueueKeyed(second, `${name}:2`, origin[place])
      expect(duplicates).toMatchObject(duplicatesOf(jobs))
      expect(await resultsOf(second, jobs)).toEqual([`${name}:2`, `${name}:1`, `${name}:1`])
    }
    const rolledBack = `select from millrace.jobs where payload::text = '"rolled back"'`
    expect(await coordinator.sql(rolledBack)).toEqual([])
  },
)

test('the upgraded namespace moves, and the old version can still open it', async () => {
  await move(cluster, 'millrace')
  await old.mill.close()
  old = await openApp(previous)
  const jobs = await enqueueKeyed(old, 'moved:1')
  expect(await enqueueKeyed(upgraded, 'moved:2')).toMatchObject(duplicatesOf(jobs))
  expect(await resultsOf(old, jobs)).toEqual(['moved:2', 'moved:1', 'moved:1'])
})
