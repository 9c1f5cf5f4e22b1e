/** Repeats `work` until `stop` is called. If `work` throws, `stop` throws that error. */
export function repeatUntilStopped(work: () => Promise<unknown>): { stop(): Promise<void> } {
  let isRunning = true
  async function run(): Promise<void> {
    while (isRunning) await work()
  }
  const end = run()
  // It is only awaited at the stop, so an earlier failure must not count as unhandled.
  end.catch(() => {})
  return {
    stop() {
      isRunning = false
      return end
    },
  }
}
