import { defineJob } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { between, oneOf, seededRandom } from '../../torture/random.ts'
import type { Random } from '../../torture/random.ts'
import { urlOf, useBrowser } from './fixture.ts'
import { serve } from './serve.ts'

const { open, onCleanup } = useBrowser()

const ROUNDS = 8
/** Longer than any TTL of the server, and than any poll interval of a page. */
const REFRESH_MS = 61_000
const QUEUES = ['billing', 'mail']
const LOCKS = ['export', 'import', 'report']
const STATUSES = ['due', 'running', 'retrying', 'scheduled', 'paused', 'dead']
const KINDS = QUEUES.flatMap((queue) =>
  [1, 2].map((failures) =>
    defineJob(`${queue}-${failures}`, {
      queue,
      lease: '1h',
      retry: { failures, backoff: { type: 'fixed', base: '3m' } },
    }),
  ),
)

test.each([1, 2, 3])('after one refresh each page equals the database, seed %i', async (seed) => {
  const t = await manualSetup()
  onCleanup(t.close)
  const random = seededRandom(seed)
  // Each queue keeps one job, so that no page turns into its empty state.
  for (const kind of KINDS) await t.mill.enqueue(kind, undefined, { delay: '1d' })
  const board = dashboard(t.mill, { access: () => 'operate' })
  const server = await serve((request, response) => void board.node(request, response))
  onCleanup(server.close)
  const pages = new Map<View, Page>()
  for (const view of VIEWS) pages.set(view, await openWithStoppedClock(server.origin, view.at))

  for (let round = 1; round <= ROUNDS; round += 1) {
    for (let count = between(random, 4, 12); count > 0; count -= 1)
      await oneOf(random, CHANGES)(t, random)
    t.clock.leap(REFRESH_MS)
    const stored = await readDatabase(t)
    for (const [view, page] of pages) {
      // Each timer of the page fires once.
      await page.clock.fastForward(REFRESH_MS)
      const shown = () => page.clock.runFor(1).then(() => view.read(page))
      const message = `round ${round} at ${view.at}`
      await expect.poll(shown, { message, timeout: 20_000 }).toEqual(view.expected(stored))
    }
  }
})

async function openWithStoppedClock(origin: string, at: string): Promise<Page> {
  const page = await open(`${origin}/${urlOf(at)}`)
  await page.clock.install({ time: 0 })
  await page.reload()
  await page.locator('.live time').waitFor()
  await page.clock.pauseAt(3_600_000)
  await page.waitForLoadState('networkidle')
  return page
}

type Change = (t: ManualSetup, random: Random) => Promise<unknown>

const claim = ({ mill }: ManualSetup, random: Random) =>
  mill.claim({ kinds: KINDS, limit: between(random, 1, 4) })

const enqueue: Change = async ({ mill }, random) => {
  for (let count = between(random, 1, 3); count > 0; count -= 1)
    await mill.enqueue(oneOf(random, KINDS), undefined, { delay: oneOf(random, [0, 0, '2m']) })
}

const fail: Change = async (t, random) => {
  for (const job of await claim(t, random)) await job.fail(new Error('declined'))
}

const CHANGES: readonly Change[] = [
  enqueue,
  enqueue,
  enqueue,
  fail,
  fail,
  claim,
  async (t, random) => Promise.all((await claim(t, random)).map((job) => job.complete())),
  ({ mill }, random) => mill.jobs.retry({ state: 'dead', queue: oneOf(random, QUEUES) }),
  ({ mill }) => mill.jobs.cancel({ waiting: 'retrying' }),
  ({ mill }, random) => mill.jobs.remove({ state: oneOf(random, ['completed', 'dead']) }),
  ({ mill }, random) => mill.queues.pause(oneOf(random, QUEUES)),
  ({ mill }, random) => mill.queues.resume(oneOf(random, QUEUES)),
  ({ mill }, random) => mill.queues.resume(oneOf(random, QUEUES)),
  ({ mill }, random) => mill.tryLock(oneOf(random, LOCKS), { ttl: '1h' }),
  ({ mill }, random) => mill.locks.release(oneOf(random, LOCKS)),
]

interface Stored {
  readonly jobs: readonly { id: string; queue: string; status: string }[]
  readonly pausedQueues: readonly string[]
  readonly locks: readonly string[]
}

async function readDatabase({ sql, clock }: ManualSetup): Promise<Stored> {
  const now = [new Date(clock.now())]
  const jobs = await sql.query(
    `select id, queue, case when state <> 'pending' then state when due_at <= $1 then 'due'
       when detail = 'scheduled or due' then 'scheduled' else detail end as status
     from all_jobs order by id desc`,
    now,
  )
  const queues = await sql.query('select queue from queues where paused_at is not null order by 1')
  const locks = await sql.query(
    'select name from locks where holder is not null and expires_at > $1 order by 1',
    now,
  )
  return {
    jobs: jobs.rows,
    pausedQueues: queues.rows.map(({ queue }) => queue),
    locks: locks.rows.map(({ name }) => name),
  }
}

interface View {
  readonly at: string
  read(page: Page): Promise<unknown>
  expected(stored: Stored): unknown
}

function jobList(query: string, matches: (job: Stored['jobs'][number]) => boolean): View {
  return {
    at: `/jobs${query}`,
    async read(page) {
      const rows = page.locator('table.jobs tbody tr')
      const statuses = await rows.locator('.st').allTextContents()
      const ids = await rows.locator('.job-id').allTextContents()
      return ids.map((id, at) => `${id} ${statuses[at]?.trim().toLowerCase()}`).toSorted()
    },
    expected: ({ jobs }) =>
      jobs
        .filter(matches)
        .slice(0, 50)
        .map(({ id, status }) => `${id} ${status}`)
        .toSorted(),
  }
}

const VIEWS: readonly View[] = [
  {
    at: '/',
    read: (page) => page.locator('dl.sum dd.v').allTextContents(),
    expected: ({ jobs }) =>
      STATUSES.map((name) => String(jobs.filter(({ status }) => status === name).length)),
  },
  {
    at: '/queues',
    read: async (page) => ({
      paused: await page.locator('table.kinds th.q:has(.tag) > a').allTextContents(),
      due: (await page.locator('table.kinds td.due').allTextContents()).reduce(
        (sum, text) => sum + Number(text),
        0,
      ),
    }),
    expected: ({ jobs, pausedQueues }) => ({
      paused: pausedQueues,
      due: jobs.filter(({ status }) => status === 'due').length,
    }),
  },
  {
    at: '/locks',
    read: (page) => page.locator('table.locks td.k').allTextContents(),
    expected: ({ locks }) => locks,
  },
  jobList('', () => true),
  jobList('?state=dead', ({ status }) => status === 'dead'),
  jobList('?state=due&queue=mail', ({ status, queue }) => status === 'due' && queue === 'mail'),
]
