import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobKind } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { continueRefused } from '../../support/refused-jobs.ts'
import { slowUnless } from '../../support/tags.ts'
import { addJob, publish } from '../add-job/calls.ts'

const MINUTE = 60_000
const input = typed<number>()
const debounce = { key: 'home', debounce: '10m' } as const
const unscoped = defineJob('page', { input, dedup: debounce })
const pending = defineJob('page', { input, dedup: { ...debounce, scope: 'pending' } })
const live = defineJob('page', { input, dedup: { ...debounce, scope: 'live', rerun: true } })

type Enqueue = (t: ManualSetup, kind: JobKind, revision: number) => Promise<unknown>

const ORIGINS = {
  enqueue: ({ mill }, kind, revision) => mill.enqueue(kind, revision),
  'a bulk call': ({ mill }, kind, revision) => mill.enqueueMany(kind, [revision]),
  async 'a transaction'({ mill, sql }, kind, revision) {
    await sql.query('begin')
    await mill
      .in(sql)
      .enqueue(kind, revision)
      .finally(() => sql.query('commit'))
  },
  async add_job({ sql, clock }, _kind, revision) {
    // The function uses the server's clock.
    const due_at = new Date(clock.now() + 10 * MINUTE)
    await addJob(sql, 'page', { payload: revision, due_at })
  },
  async 'a follow-up'({ mill }, kind, revision) {
    const parent = defineJob('parent')
    await mill.enqueue(parent)
    const worker = mill.worker().handle(parent, (_, run) => run.enqueue(kind, revision))
    await worker.run({ until: 'idle' })
  },
  async 'a schedule'({ mill }, kind, revision) {
    await mill.schedule('pages', { every: '365d', kind, input: revision })
    await mill.schedules.runNow('pages')
  },
} satisfies Record<string, Enqueue>

/** Revision 1 takes an hour to render. The others are uploaded at once. */
async function createSite(t: ManualSetup, published: JobKind) {
  await publish(t, [published])
  const uploads: unknown[] = []
  async function work(minutes: number, kind = published): Promise<readonly unknown[]> {
    t.clock.leap(minutes * MINUTE)
    const worker = t.mill.worker().handle(kind, async (revision, run) => {
      if (revision === 1) await run.sleep('rendering', '1h')
      await run.step('upload', () => void uploads.push(revision))
    })
    await worker.run({ until: 'idle' })
    return uploads
  }
  return { work }
}

/** The client's clock starts at that of the server. */
async function setupNow(): Promise<ManualSetup> {
  const t = await manualSetup()
  t.clock.leap(Math.max(0, Date.now() - t.clock.now()))
  return t
}

for (const [title, enqueue] of Object.entries(ORIGINS)) {
  test(
    `with live and rerun, the job of ${title} waits for the earlier workflow and for its own window`,
    slowUnless(title === 'enqueue' || title === 'add_job'),
    async () => {
      await using t = await setupNow()
      const { work } = await createSite(t, live)
      await enqueue(t, live, 1)
      await work(11)
      await enqueue(t, live, 2)
      expect(await work(55)).toEqual([])
      await enqueue(t, live, 3)
      expect(await work(6)).toEqual([1])
      expect(await work(6)).toEqual([1, 3])
    },
  )

  test(
    `without a scope, the job of ${title} is refused before any step, and continues with one`,
    slowUnless(title === 'enqueue'),
    async () => {
      await using t = await setupNow()
      const { work } = await createSite(t, unscoped)
      await enqueue(t, unscoped, 2)
      expect(await work(11)).toEqual([])
      await continueRefused(t.mill)
      expect(await work(1, pending)).toEqual([2])
    },
  )
}

test('a kind that declares steps is refused at the call, and the error offers only the scopes of a debounce', async () => {
  await using t = await manualSetup()
  const kind = defineJob('page', {
    input,
    dedup: debounce,
    merge: 'independent',
    steps: { timeout: '1m' },
  })
  await publish(t, [kind])
  for (const [title, enqueue] of Object.entries(ORIGINS)) {
    if (title === 'a follow-up') continue
    const error = await enqueue(t, kind, 1).catch((thrown: unknown) => thrown)
    const text = `${String(error)} ${JSON.stringify(error)}`
    expect(text).toMatch(/beside debounce.*'live' with rerun.*'pending'/)
    expect(text).not.toContain("'record'")
  }
})

test('a job that old code has enqueued without a scope waits once its kind has live and rerun', async () => {
  await using t = await manualSetup()
  const { work } = await createSite(t, live)
  await t.mill.enqueue(unscoped, 1)
  await work(11)
  await t.mill.enqueue(unscoped, 2)
  expect(await work(11)).toEqual([])
  expect(await work(60)).toEqual([1, 2])
})

test('a job of 0.8.0 finishes without a scope, also after a call has replaced its input', async () => {
  await using t = await manualSetup()
  const { work } = await createSite(t, unscoped)
  await t.mill.enqueue(unscoped, 2)
  await t.sql.query(`update jobs set options = '{"isReplacing":true}'`)
  await t.mill.enqueue(unscoped, 3)
  expect(await work(11)).toEqual([3])
})

test.each([
  [{}, unscoped],
  [{ scope: 'pending' }, pending],
  [{ scope: 'live', rerun: true }, live],
])('the published kind shows the scope %o', async (scope, kind) => {
  await using t = await manualSetup()
  await publish(t, [kind])
  const record = await t.mill.kinds.get('page')
  expect(record?.dedup).toEqual({ key: 'home', debounce: 10 * MINUTE, ...scope })
})
