import type { TestOptions } from 'vitest'

/** For a table of costly cases, of which `npm test` runs only some. */
export function slowUnless(isQuick: boolean): TestOptions {
  return { tags: isQuick ? [] : ['slow'] }
}
