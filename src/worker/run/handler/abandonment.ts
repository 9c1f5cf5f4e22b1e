import type { Abandonment } from '../../steps/workflow-host.ts'
import { pausedValue } from './public-types.ts'

// In the global registry of symbols, because an application may have several copies of this package.
export const onAbandoned: unique symbol = Symbol.for('millrace.onAbandoned')

/** A run that reports when its handler is abandoned. That is not in the type `Run`, since handlers must not see it. */
export interface Abandonable {
  /** Returns a function to call when the handler itself has ended. */
  [onAbandoned](listener: (abandonment: Abandonment) => void): () => void
}

/**
 * Settles as the handler does. The promise of an abandoned handler never settles, but middleware has to
 * clear its timers and report errors. So this promise resolves to `Paused` if the run is suspended,
 * and rejects with the error if a step failed.
 */
export function raceWithAbandonment(run: object, returned: unknown): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const result = Promise.resolve(returned)
    result.then(resolve, reject)
    if (!isAbandonable(run)) return
    const unsubscribe = run[onAbandoned]((abandonment) =>
      abandonment.type === 'failed' ? reject(abandonment.error) : resolve(pausedValue()),
    )
    result.then(unsubscribe, unsubscribe)
  })
}

function isAbandonable(run: object): run is Abandonable {
  return onAbandoned in run
}
