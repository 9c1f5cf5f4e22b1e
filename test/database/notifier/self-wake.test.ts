import { expect, test, vi } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createSelfWake } from '../../../src/database/notifier/self-wake.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { defineOutbox } from '../../../src/outbox/outbox.ts'
import { gate } from '../../support/gate.ts'
import { countRows, manualSetup, NOON } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

test.each([
  { jobs: 0, isListening: false, hint: 'never', atOnce: 0, total: 0 },
  { jobs: 1, isListening: false, hint: 'never', atOnce: 1, total: 1 },
  { jobs: 2, isListening: true, hint: 'never', atOnce: 1, total: 1 },
  { jobs: 1, isListening: true, hint: 'never', atOnce: 0, total: 1 },
  { jobs: 1, isListening: true, hint: 'first', atOnce: 0, total: 0 },
  { jobs: 1, isListening: true, hint: 'second', atOnce: 0, total: 0 },
])(
  'a worker wakes itself $total times for $jobs jobs if the hint comes $hint (listening: $isListening)',
  ({ jobs, isListening, hint, atOnce, total }) => {
    const clock = createManualClock(NOON)
    const loop = { hints: 7, wake: vi.fn<() => void>() }
    const onResponse = createSelfWake({ clock, isListening: () => isListening }, loop)()
    if (hint === 'first') loop.hints += 1
    onResponse(jobs)
    if (hint === 'second') loop.hints += 1
    expect(loop.wake).toHaveBeenCalledTimes(atOnce)
    clock.advance(5)
    expect(loop.wake).toHaveBeenCalledTimes(total)
  },
)

test('a single message, and the end of a single child, wake each loop once', async () => {
  const mails = defineOutbox('mails', {
    message: typed<string>(),
    key: (name) => name,
    onDead: 'continue',
  })
  const parent = defineJob('parent', { input: typed<string>() })
  const child = defineJob('child', { input: typed<string>() })
  await using t = await manualSetup()
  using watched = watchStatements(t.schema)
  await using worker = t.mill.worker()
  using running = gate()
  await worker
    .deliver(mails, () => undefined)
    .handle(parent, (name, run) => run.call(child, name, { name }))
    .handle(child, (name) => running.enter(name))
    .start()

  /** The counts of the statements from `act` until this many jobs have finished. */
  async function countsOf(act: () => unknown, finished: number): Promise<object> {
    const names = ['take_turns', 'notify_parents', 'wake_jobs', 'claim_jobs']
    const before = names.map(watched.count)
    await act()
    await until(async () => (await countRows(t.sql, t.schema)).finished === finished)
    await watched.quiet()
    // A wake-up that waits for its hint would follow now.
    t.clock.advance(5)
    await watched.quiet()
    return Object.fromEntries(
      names.map((name, nth) => [name, watched.count(name) - (before[nth] ?? 0)]),
    )
  }

  await t.mill.enqueue(parent, 'a')
  await until(async () => {
    const { rows } = await t.sql.query(`select from ready where reason = 'suspend'`)
    return rows.length === 1 && running.now === 1
  })
  await countsOf(() => t.mill.send(mails, 'the worker listens'), 1)

  expect(await countsOf(() => t.mill.send(mails, 'a'), 2)).toMatchObject({
    take_turns: 2,
    claim_jobs: 1,
  })
  expect(await countsOf(running.open, 4)).toMatchObject({
    notify_parents: 1,
    wake_jobs: 1,
    claim_jobs: 1,
  })
  expect(watched.count('cancel_children')).toBe(0)

  // The scan after the last message finds that no turn is left to give.
  const scans = watched.count('ended_heads')
  expect(await countsOf(() => t.clock.advance(1_000), 4)).toMatchObject({ take_turns: 0 })
  expect(watched.count('ended_heads')).toBe(scans + 1)
})
