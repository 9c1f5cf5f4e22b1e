import { BaseSequencer } from 'vitest/node'
import type { TestSpecification } from 'vitest/node'

// Where nothing is known of an earlier run, vitest begins with the largest files: those of a few
// lines that start processes would come last, one after the other beside nothing.
const LONG = [
  /\/test\/(docs|database\/drivers|processes|torture|properties|worker\/transaction)\//,
  /\/test\/(worker\/claim\/wake-up|outbox\/endings|examples\/saas|database\/connections\/dead-connections)\./,
  /\/test\/(workflows\/model\.long|jobs\/add-job\/differential|dashboard\/browser\/(every-page|incidents|outage))\./,
]

/** Begins with the files that take longest, so that none of them runs alone at the end. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // oxlint-disable-next-line unicorn/no-array-sort -- vitest's own method, not that of an array
    const sorted = await super.sort(files)
    return sorted.toSorted((one, other) => rank(one) - rank(other))
  }
}

function rank({ moduleId }: TestSpecification): number {
  return LONG.some((pattern) => pattern.test(moduleId)) ? 0 : 1
}
