import type { TestServer } from '../../../test/support/postgres-server.ts'
import type { Contender } from '../contenders.ts'
import { rateOf, runTask, withStore } from '../measure.ts'
import type { Figures } from '../samples.ts'

// What no peer has. These parts compare Millrace with an earlier build.

const LOCK_WAITERS = 1_000
const LOCK_DURATION_MS = 3_000
const TESTS = 30

/** Callers of one client take one lock again and again. */
export function measureLock(server: TestServer, contender: Contender): Promise<Figures> {
  return withStore(contender, server, async (store) => {
    const options = { waiters: LOCK_WAITERS, durationMs: LOCK_DURATION_MS }
    const { result, cost } = await runTask(store, { contender, task: 'contendedLock', options })
    return { rate: rateOf(result['jobs'] ?? 0, result['elapsedMs']), ...cost }
  })
}

/** The median time of a test with `testMill`, or of a case of `crashTest`. */
export function measureTests(
  server: TestServer,
  contender: Contender,
  task: 'millTests' | 'crashCases',
): Promise<Figures> {
  return withStore(contender, server, async (store) => {
    const { result } = await runTask(store, { contender, task, options: { count: TESTS } })
    return { ms: result['ms'] ?? null }
  })
}
