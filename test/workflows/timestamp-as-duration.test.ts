import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, RetryIn } from 'millrace'
import type { Duration, Run } from 'millrace'
import { checkDuration, toDuration } from '../../src/core/time/duration.ts'
import { decodeDefaults } from '../../src/jobs/define/queue-defaults.ts'
import { durationOption } from '../../src/cli/input/values.ts'
import { NOON, setup } from '../support/mill.ts'
import { deploys } from './deploys.ts'
import { child } from './flows.ts'
import type { Flow } from './flows.ts'

const YEAR_MS = 365 * 86_400_000
const mail = defineJob('mail')

test.each([{ delay: NOON }, { expires: NOON }, { keep: { dead: NOON } }])(
  'an enqueue with %j is refused, and the error names both cures',
  async (options) => {
    await using t = await setup()
    const writing = t.mill.enqueue(mail, undefined, options)
    await expect(writing).rejects.toThrow(InvalidOptionError)
    await expect(writing).rejects.toThrow(/timestamp \(2025-06-15T12.*pass a Date.*'20255d'/)
  },
)

test('long delays stay valid: three weeks, 50 and 99 years as numbers, and any with a unit', () => {
  for (const ms of [NOON / 1_000, 50 * YEAR_MS, 99 * YEAR_MS])
    expect(checkDuration('delay', ms)).toBe(ms)
  expect(checkDuration('delay', toDuration(NOON))).toBe(NOON)
  expect(checkDuration('delay', durationOption('--delay', '21900d'))).toBe(60 * YEAR_MS)
})

test('the stored defaults of a queue keep such a duration', () => {
  const stored = JSON.stringify({ expires: NOON, keep: { dead: 60 * YEAR_MS } })
  expect(decodeDefaults(stored)).toMatchObject({ expiresAfterMs: NOON, keepDead: 60 * YEAR_MS })
})

test('RetryIn corrects a timestamp, as it does a delay that is too long', () => {
  expect(new RetryIn(NOON).delayMs).toBe(7 * 86_400_000)
})

const USES: Record<string, (run: Run<Flow>) => unknown> = {
  sleep: (run) => run.sleep('wait', NOON + 0.5),
  waitFor: (run) => run.waitFor('go', { timeout: NOON }),
  pause: (run) => run.pause({ for: NOON }),
  enqueue: (run) => run.enqueue(child, 1, { delay: NOON }),
  call: (run) => run.call(child, 1, { delay: NOON }),
}

test.each(Object.entries(USES))(
  'a timestamp in run.%s refuses the run, also if the handler catches errors',
  async (_name, use) => {
    await using t = await deploys()
    const running = t.run(async (run) => {
      try {
        await use(run)
      } catch {}
    })
    await expect(running).rejects.toThrow("Refused 'timestamp-as-duration'")
    expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'pending', failures: 0 })
  },
)

test('a workflow that has recorded such waits continues', async () => {
  await using t = await deploys()
  const waitUpTo = (limit: Duration) => (run: Run<Flow>) =>
    Promise.race([run.sleep('limit', limit), run.waitFor('go', { timeout: limit })]).then(
      () => 'done',
    )
  // With a unit, the log gets the rows that release 0.7.0 wrote for the number.
  expect(await t.run(waitUpTo(toDuration(NOON)))).toBe('pending')
  expect(await t.run(waitUpTo(NOON), 'go')).toBe('done')
})
