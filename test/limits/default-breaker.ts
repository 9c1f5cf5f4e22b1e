import { circuitBreaker, defineHandlers, defineJob } from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'

const call = defineJob('call', { queue: 'provider', retry: { failures: 10 } })

/** Whether a breaker with the default `isDown` takes this error for an outage. */
export async function isOutage(thrown: unknown): Promise<boolean> {
  const breaker = circuitBreaker({ threshold: 1 })
  const handlers = defineHandlers().handle(call, (_input, run) =>
    breaker(run, () => Promise.reject(thrown)),
  )
  return (await runHandler(handlers, call)).error?.outageUntil !== undefined
}
