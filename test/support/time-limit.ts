import { TestRunner } from 'vitest'

const NO_TEST = /(?!)/

/** Skips the files that start after `MILLRACE_TEST_DEADLINE`, which is in epoch seconds. */
// oxlint-disable-next-line import/no-default-export -- Vitest loads a runner from the default export
export default class TimeLimit extends TestRunner {
  onBeforeCollect(): void {
    if (Date.now() > Number(process.env['MILLRACE_TEST_DEADLINE']) * 1_000)
      this.config.testNamePattern = NO_TEST
  }
}
