import { defineHandlers } from 'millrace'
import type { JobKind, KindTypes } from 'millrace'
import { expect } from 'vitest'
import { assertAtLeastOnceEach, LAST_ROUND, SUBJECTS } from './scenario.ts'
import type { OutageScenario } from './scenario.ts'

const PAGE = 'docs/guide/dedup-and-merging.md'

/** The page prints only the kinds. These handlers use the idempotency key that its text teaches. */
export const DEDUP_SCENARIOS: readonly OutageScenario[] = [
  overwriteScenario('index', (document, revision) => ({ document, revision })),
  overwriteScenario('saveDraft', (draft, revision) => ({ draft, text: `text ${revision}` })),
  {
    title: 'merges lose no product, and use up no retries',
    at: [PAGE, 'const recount ='],
    async run({ mill, clock, provider, play, settle }, load) {
      const count = provider.service()
      const kind = load().get('recount')
      const start = (shop: string, round = 0) =>
        mill.enqueue(kind, { shop, products: [`${shop} ${round}`] })
      const handlers = defineHandlers().handle(kind, (input, run) =>
        count(Object(input).products, run.inputId),
      )
      await play({
        handlers: [handlers],
        start,
        async repeat(shop, round) {
          // One shop gets more calls than its job has attempts.
          for (let calls = shop === SUBJECTS[0] ? 10 : 1; calls > 0; calls -= 1) {
            await start(shop, round)
            if (calls === 1) return
            await settle()
            clock.leap(100)
          }
        },
      })
      expect(new Set(count.applied.flat()).size).toBe(SUBJECTS.length * (LAST_ROUND + 1))
    },
  },
  {
    title: 'a long job copies a change to a page that it had passed',
    at: [PAGE, 'const syncAccount ='],
    async run({ mill, provider, play }, load) {
      const copy = provider.service<{ account: string | null; revision: number }>()
      const kind = load().get<JobKind<KindTypes & { carry: { page: number } }>>('syncAccount')
      let revision = 0
      const handlers = defineHandlers().handle(kind, async (_input, run) => {
        if (run.carry.page > 0) return undefined
        await copy({ account: run.dedupKey, revision }, undefined, run.signal)
        run.carry.page += 1
        return run.pause({ for: '1h' })
      })
      function start(account: string, round = 0) {
        revision = round
        return mill.enqueue(kind, { account })
      }
      await play({ handlers: [handlers], start, repeat: start })
      const newest = copy.applied.filter((page) => page.revision === LAST_ROUND)
      assertAtLeastOnceEach(newest.map(({ account }) => account))
    },
  },
]

function overwriteScenario(
  name: string,
  inputOf: (subject: string, revision: number) => object,
): OutageScenario {
  return {
    title: `${name} ends with the newest revision`,
    at: [PAGE, `const ${name} =`],
    async run({ mill, provider, play }, load) {
      const save = provider.service<readonly [unknown, unknown]>()
      const kind = load().get(name)
      const handlers = defineHandlers().handle(kind, (input, run) =>
        save([run.dedupKey, input], run.inputId),
      )
      const newest = new Map<string, object>()
      async function start(subject: string, round = 0) {
        // A later update would hide that the provider has ignored one for its key.
        if (round === LAST_ROUND && save.applied[0]?.[0] === subject) return
        newest.set(subject, inputOf(subject, round))
        await mill.enqueue(kind, newest.get(subject))
      }
      await play({ handlers: [handlers], start, repeat: start })
      expect(new Map(save.applied)).toEqual(newest)
    },
  }
}
