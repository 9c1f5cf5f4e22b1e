/**
 * Writes a value that is not ready yet, because its schema is asynchronous or the defaults of its queue are being
 * read. In a transaction, later calls wait for it.
 */
export type WhenPrepared = <T, R>(
  prepared: Promise<T>,
  write: (value: T) => Promise<R>,
) => Promise<R>

type OptionalWait = () => Promise<void> | undefined

/** Makes the callers of `wait` continue in the order of their calls, including those that would not have to wait. */
export function inCallOrder(wait: OptionalWait): OptionalWait {
  let last: Promise<void> | undefined
  return () => {
    const own = wait()
    if (own === undefined && last === undefined) return undefined
    const turn = Promise.all([own, last]).then(() => undefined)
    const ended = Promise.allSettled([turn, last]).then(() => {
      if (last === ended) last = undefined
    })
    last = ended
    return turn
  }
}
