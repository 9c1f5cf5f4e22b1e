// The order and the groups of the symbols in the overviews and the sidebar.
import { isType } from './model.mjs'

/** @import { ApiSymbol } from './model.mjs' */

/** What most applications use. These come first, and their pages include inherited members. */
export const ESSENTIALS = [
  'open',
  'defineJob',
  'typed',
  'defineHandlers',
  'Mill',
  'Worker',
  'Run',
  'Jobs',
  'OpenOptions',
  'JobOptions',
  'EnqueueOptions',
  'WorkerOptions',
  'JobRecord',
]

/** A symbol belongs to the first topic that matches its declaration file. */
const TOPICS = Object.entries({
  Errors: /errors?\.d\.ts$(?<!recorded-error\.d\.ts)/,
  Workflows: /^(?:worker\/steps|jobs\/workflow|jobs\/define\/(?:signals|step-))/,
  'Queues and limits': /^(?:queues|jobs\/define\/(?:limits|queue-))/,
  'Defining and enqueuing jobs': /^(?:jobs\/(?:define|enqueue|job\.)|core\/(?:schema|backoff))/,
  Outboxes: /^(?:outbox|worker\/deliver|core\/contracts\/message-)/,
  'Workers and handlers': /^worker/,
  Schedules: /^schedules/,
  Streams: /^(?:streams|core\/contracts\/event-)/,
  'Locks and channels': /^(?:locks|channels)/,
  Monitoring: /^(?:health|telemetry|jobs\/(?:stats|events)|core\/contracts)/,
  'Finding and changing jobs': /^(?:jobs|journal)/,
  'Database and migrations': /^(?:database|migrations)/,
  'Basic types': /^/,
})

/** Below this number, an entry point is not divided into topics. */
const MIN_SYMBOLS_FOR_TOPICS = 30

/**
 * Groups the exported symbols: the essentials, then the topics in alphabetical order.
 *
 * @param {readonly ApiSymbol[]} symbols
 * @returns {{ title: string, symbols: ApiSymbol[] }[]}
 */
export function groupByTopic(symbols) {
  const exported = symbols
    .filter(({ exportedBy }) => exportedBy.length > 0)
    .toSorted(
      (a, b) =>
        Number(isType(a.reflection)) - Number(isType(b.reflection)) ||
        a.name.localeCompare(b.name, 'en'),
    )
  if (exported.length < MIN_SYMBOLS_FOR_TOPICS) return [{ title: 'Exports', symbols: exported }]
  const others = exported.filter(({ name }) => !ESSENTIALS.includes(name))
  return [
    {
      title: 'Essentials',
      symbols: ESSENTIALS.flatMap((name) => exported.filter((each) => each.name === name)),
    },
    ...TOPICS.map(([title]) => title)
      .toSorted()
      .map((title) => ({ title, symbols: others.filter((each) => topicOf(each) === title) })),
  ].filter((group) => group.symbols.length > 0)
}

/** @param {ApiSymbol} symbol */
function topicOf({ file }) {
  return TOPICS.find(([, pattern]) => pattern.test(file))?.[0]
}
