import type { ExplainReason, Finding } from 'millrace'
import type { TestMill } from 'millrace/testing'
import { expect } from 'vitest'
import { until } from '../../support/until.ts'
import { between, oneOf, seededRandom } from '../random.ts'
import type { Random } from '../random.ts'
import { handlers, keyed, plain, rerun, serial } from './application.ts'
import type { Task } from './application.ts'

const BLOCKS = ['keyed', 'serial', 'rerun', 'schedule'] as const
type Block = (typeof BLOCKS)[number]

/** Lets one job fail for six hours. Following `explain` from any job must lead to a finding or a declared wait. */
export async function checkFailingBlocker(mill: TestMill, seed: number): Promise<void> {
  const block = await stall(mill, seed, 'fail')
  await withFindings(mill, async (findings) => {
    expect(await unexplainedJobs(mill, findings), `seed ${seed}, ${block}`).toEqual([])
    // The times that a schedule skips have no job to start from.
    const kind = block === 'schedule' ? plain.name : block
    expect(
      findings.map((each) => each.kind ?? each.subject),
      `seed ${seed}, ${block}`,
    ).toEqual([kind])
  })
}

/** The same jobs wait for one that sleeps, which is intended. */
export async function checkSleepingBlocker(mill: TestMill, seed: number): Promise<void> {
  const block = await stall(mill, seed, 'sleep')
  await withFindings(mill, async (findings) => {
    expect(findings, `seed ${seed}, ${block}`).toEqual([])
    expect(await unexplainedJobs(mill, findings), `seed ${seed}, ${block}`).toEqual([])
  })
}

async function stall(mill: TestMill, seed: number, does: Task['does']): Promise<Block> {
  const random = seededRandom(seed)
  const block = BLOCKS[seed % BLOCKS.length] ?? 'keyed'
  await addBlocker(mill, random, block, { key: 'stalled', does })
  for (let left = between(random, 1, 3); left > 0; left -= 1) {
    const task: Task = {
      key: `other-${left}`,
      does: oneOf(random, ['complete', 'fail-once', 'pause', 'sleep']),
    }
    await addBlocker(mill, random, oneOf(random, ['keyed', 'serial', 'rerun']), task)
  }
  await mill.drain(handlers, { for: '6h' })
  return block
}

/** Starts a job, and adds work that has to wait for it. */
async function addBlocker(mill: TestMill, random: Random, block: Block, task: Task): Promise<void> {
  if (block === 'schedule') {
    const every = oneOf(random, ['10m', '30m'])
    await mill.schedule(task.key, { every, kind: plain, input: task, overlap: 'skip' })
    return
  }
  // A delivery cannot sleep, but a delayed message holds its key as long.
  const add = (input: Task) =>
    block === 'keyed'
      ? mill.send(keyed, input, input.does === 'sleep' ? { delay: '30d' } : {})
      : mill.enqueue({ serial, rerun }[block], input)
  await add(task)
  await mill.drain(handlers, { for: between(random, 1, 30) * 60_000 })
  for (let left = between(random, 1, 3); left > 0; left -= 1)
    await add({ ...task, does: 'complete' })
}

/** Without a live worker, `no-worker` would explain every wait. */
async function withFindings(
  mill: TestMill,
  check: (findings: readonly Finding[]) => Promise<void>,
): Promise<void> {
  const worker = mill.worker().use(handlers)
  await worker.start()
  try {
    await until(async () => (await mill.workers.list()).some(({ isAlive }) => isAlive))
    await check(await mill.health.attention())
  } finally {
    await worker.stop()
  }
}

async function unexplainedJobs(mill: TestMill, findings: readonly Finding[]): Promise<string[]> {
  const { items } = await mill.jobs.list({ state: 'pending' }).page()

  async function isExplained(id: string, waiters: readonly string[]): Promise<boolean> {
    const kind = items.find((job) => job.id === id)?.kind
    if (findings.some((each) => each.job === id || isAboutKind(each, kind))) return true
    const [reason] = (await mill.jobs.explain(id)).reasons
    if (reason === undefined || waiters.includes(id)) return false
    const cause = causeOf(reason, waiters.length > 0)
    return typeof cause === 'object'
      ? isExplained(cause.blocker, [...waiters, id])
      : cause === 'declared'
  }

  const unexplained: string[] = []
  for (const { id, kind } of items) {
    if (!(await isExplained(id, [])))
      unexplained.push(`${kind}: ${(await mill.jobs.explain(id)).summary}`)
  }
  return unexplained
}

function isAboutKind({ rule, subject, kind }: Finding, name: string | undefined): boolean {
  return (rule === 'runs-fail' || rule === 'schedule-failed') && (kind ?? subject) === name
}

/** It has no default, so a new code does not compile until it is classified here. */
function causeOf(
  reason: ExplainReason,
  hasWaiters: boolean,
): 'declared' | 'needs-finding' | { blocker: string } {
  switch (reason.code) {
    case 'not-due':
      return reason.because === 'retrying' && hasWaiters ? 'needs-finding' : 'declared'
    case 'queue-paused':
      return 'declared'
    case 'key-held':
    case 'key-halted':
      return { blocker: reason.by }
    case 'queue-at-cap': {
      const [blocker] = reason.limit?.heldBy ?? []
      return blocker === undefined ? 'needs-finding' : { blocker }
    }
    case 'no-worker':
    case 'kind-at-cap':
    case 'worker-full':
    case 'behind':
    case 'refused':
    case 'expired':
      return 'needs-finding'
  }
}
