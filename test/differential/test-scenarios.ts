import { test } from 'vitest'
import { isShortRun } from '../support/short-run.ts'
import { openMillrace } from './millrace-side.ts'
import { createObserver } from './observer.ts'
import type { Observer } from './observer.ts'
import type { Scenario } from './scenario.ts'

/** Declares a test for each scenario. Each side has its own database or queue, so they all can run at once. */
export function testScenarios<Peer>(
  scenarios: readonly Scenario<Peer>[],
  openPeer: (observer: Observer) => Promise<Peer>,
): void {
  for (const scenario of scenarios) {
    // oxlint-disable-next-line vitest/valid-title -- it is a string
    test.concurrent(scenario.title, async ({ expect }) => {
      const expected =
        'same' in scenario ? { peer: scenario.same, millrace: scenario.same } : scenario.differs
      const [peer, millrace] = await Promise.all([
        // The peer's version is locked, so only the full run checks its side.
        isShortRun ? expected.peer : observe(openPeer, scenario.peer),
        observe(openMillrace, scenario.millrace),
      ])
      expect({ peer, millrace }).toEqual({ peer: expected.peer, millrace: expected.millrace })
    })
  }
}

/** Returns an error too, so that a failed test shows the results of both sides. */
async function observe<Side>(
  open: (observer: Observer) => Promise<Side>,
  run: (side: Side & Observer) => Promise<unknown>,
): Promise<unknown> {
  await using observer = createObserver()
  return await run({ ...(await open(observer)), ...observer }).catch((error: unknown) =>
    error instanceof Error ? error.stack : error,
  )
}
