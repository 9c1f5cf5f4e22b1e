/** CI has a time limit, so there the most expensive long tests use fewer rounds, rows or variants. */
export const isShortRun: boolean = process.env['MILLRACE_LONG_TESTS'] === 'short'

/** All variants of a test, or only the last one in a short run. */
export function variants<const T>(...all: readonly T[]): T[] {
  return all.slice(isShortRun ? -1 : 0)
}
