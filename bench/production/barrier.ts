/** Runs all items at once. `ready` resolves when each run has called it or has ended, so a failure blocks nobody. */
export async function runTogether<Item>(
  items: readonly Item[],
  run: (item: Item, ready: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const pending = new Set(items.keys())
  let open: (() => void) | undefined
  const opened = new Promise<void>((resolve) => {
    open = resolve
  })
  function arrive(index: number): Promise<void> {
    pending.delete(index)
    if (pending.size === 0) open?.()
    return opened
  }
  await Promise.all(
    items.map((item, index) => run(item, () => arrive(index)).finally(() => void arrive(index))),
  )
}
