/** Holds runs until the gate is opened, and counts them. */
export interface Gate extends Disposable {
  /** What entered, in order. */
  readonly names: readonly string[]
  /** How many are inside now. */
  readonly now: number
  /** The peak number that were inside at once. */
  readonly peak: number
  /** For handlers: resolves when the gate is open. */
  enter(name: string): Promise<void>
  /**
   * Releases all runs inside, and from now on every new one, in the next tick of the event loop.
   * Also at the end of the test, so that one that failed does not wait for its runs.
   */
  open(): void
}

export function gate(): Gate {
  const names: string[] = []
  const waiting: (() => void)[] = []
  let isOpen = false
  let now = 0
  let peak = 0
  function open(): void {
    isOpen = true
    for (const leave of waiting.splice(0)) leave()
  }
  return {
    names,
    get now() {
      return now
    },
    get peak() {
      return peak
    },
    async enter(name) {
      names.push(name)
      now += 1
      peak = Math.max(peak, now)
      await new Promise<void>((resolve) => {
        if (isOpen) setImmediate(resolve)
        else waiting.push(resolve)
      })
      now -= 1
    },
    open,
    [Symbol.dispose]: open,
  }
}
