import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, typed } from 'millrace'
import type { Mill } from 'millrace'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import type { Gate } from '../../support/gate.ts'
import { waitForEnd } from '../wait-for-end.ts'
import { eventually } from '../eventually.ts'
import type { Environment } from '../environment.ts'

const live = defineJob('live', { dedup: { key: 'k', scope: 'live', rerun: true } })
const throttled = defineJob('seldom', {
  input: typed<number>(),
  dedup: { key: 'k', throttle: '1h' },
})
const debounced = defineJob('quiet', {
  input: typed<number>(),
  dedup: { key: 'k', debounce: '4s' },
})
// Its workers check for expired leases once per lease time.
const lost = defineJob('lost', {
  lease: '1s',
  retry: { backoff: { type: 'fixed', base: 1, jitter: 0 } },
})
const stale = defineJob('stale', { expires: '50ms' })
const foreign = defineJob('foreign', { input: typed<{ text: string }>() })

/** All kinds of dedup keys, a run whose worker died, a job that expires, and one enqueued by SQL. */
export async function checkKeys(mill: Mill, environment: Environment): Promise<void> {
  const runs: string[] = []
  using first = gate()
  const { id: expired } = await mill.enqueue(stale)
  const { id: abandoned } = await mill.enqueue(lost)
  const [handle] = await mill.claim({ kinds: [lost], lease: '200ms' })
  assert.equal(handle?.id, abandoned)
  const worker = mill
    .worker()
    .handle(live, async () => {
      runs.push('live')
      await first.enter('live')
    })
    .handle(throttled, (n) => void runs.push(`seldom ${n}`))
    .handle(debounced, (n) => void runs.push(`quiet ${n}`))
    .handle(lost, () => undefined)
    .handle(stale, () => undefined)
    .handle(foreign, ({ text }) => void runs.push(text))
  await pause(60)
  await worker.start()
  try {
    await Promise.all([
      checkRerun(mill, runs, first),
      checkThrottleAndDebounce(mill, runs),
      checkRecovery(mill, abandoned),
      checkSqlEnqueue(environment, runs),
    ])
    const end = await waitForEnd(mill, stale, expired)
    assert.ok(end.state === 'dead' && end.reason === 'expired')
  } finally {
    await worker.stop()
  }
}

/** Enqueued again while it runs: it runs exactly once more. */
async function checkRerun(mill: Mill, runs: readonly string[], first: Gate): Promise<void> {
  const { id } = await mill.enqueue(live)
  await eventually('it runs', async () => assert.equal((await mill.jobs.get(id))?.state, 'running'))
  const second = await mill.enqueue(live)
  const third = await mill.enqueue(live)
  assert.equal(second.id, third.id)
  assert.notEqual(second.id, id)
  first.open()
  await waitForEnd(mill, live, second.id)
  assert.equal(runs.filter((each) => each === 'live').length, 2)
}

async function checkThrottleAndDebounce(mill: Mill, runs: readonly string[]): Promise<void> {
  const [first] = await Promise.all([1, 2, 3].map((n) => mill.enqueue(debounced, n)))
  const { id } = await mill.enqueue(throttled, 1)
  const kept = await mill.enqueue(throttled, 2)
  assert.deepEqual([kept.id, kept.outcome], [id, 'kept'])
  await waitForEnd(mill, debounced, first?.id ?? '')
  await waitForEnd(mill, throttled, id)
  assert.deepEqual(runs.filter((each) => /quiet|seldom/.test(each)).toSorted(), [
    'quiet 3',
    'seldom 1',
  ])
}

/**
 * Its lease ended, so it runs again. On a busy machine it may run more than once, because a claim
 * may return after its short lease has ended: the worker then releases it.
 */
async function checkRecovery(mill: Mill, id: string): Promise<void> {
  const end = await waitForEnd(mill, lost, id)
  assert.equal(end.state, 'completed')
  const [first] = await collect(mill.jobs.journal(id))
  assert.equal(first?.outcome, 'stale-recovered')
}

/** Enqueued by the SQL function for triggers. */
async function checkSqlEnqueue(
  { query, table }: Environment,
  runs: readonly string[],
): Promise<void> {
  if (query === null) return
  await query(`select ${table('enqueue')}('foreign', '{"text":"by SQL"}') as id`)
  await eventually('it ran', () => assert.ok(runs.includes('by SQL')))
  await eventually('it is completed', async () => {
    const rows = await query(`select state from ${table('all_jobs')} where kind = 'foreign'`)
    assert.deepEqual(rows, [{ state: 'completed' }])
  })
}
