import type { Enqueue, Execution, Interruption, RunRecord, TortureJob } from './evidence.ts'
import type { Fact } from '../history/fact.ts'
import { historyOf, indexBy, runKey } from '../history/history.ts'

/** The logs of the processes as the checker of the torture needs them: by run, and by enqueue. */
export function executionsOf(facts: readonly Fact[]): readonly Execution[] {
  const history = historyOf(facts, 0)
  const base = indexBy(history.of('aborted'), ownKey)
  const returned = indexBy(history.of('returned'), ownKey)
  return history.of('started').map((began) => ({
    job: began.job,
    run: began.run,
    worker: began.worker,
    beganAt: began.at,
    abortedAt: base.get(ownKey(began))?.at ?? null,
    endedAt: returned.get(ownKey(began))?.at ?? null,
  }))
}

/** `orders`: rows that were written beside enqueues that got no response. */
export function enqueuesOf(
  facts: readonly Fact[],
  orders: ReadonlySet<number>,
): readonly Enqueue[] {
  return facts.flatMap((fact): readonly Enqueue[] => {
    if (fact.what === 'enqueued') return [{ number: fact.enqueue, id: fact.job, expected: 'there' }]
    if (fact.what === 'rolled-back') return [{ number: fact.enqueue, id: null, expected: 'absent' }]
    if (fact.what !== 'in-doubt') return []
    const byOrder = orders.has(fact.enqueue) ? 'there' : 'absent'
    return [{ number: fact.enqueue, id: null, expected: fact.hasOrderRow ? byOrder : 'unknown' }]
  })
}

/** What the tables say and what was done to the processes, as facts of a history. */
export function tableFacts(
  jobs: readonly TortureJob[],
  records: readonly RunRecord[],
): readonly Fact[] {
  const base = { process: 'tables', at: Date.now() }
  return [
    ...jobs.map(({ id, number, places }): Fact => {
      return { ...base, what: 'stored', job: id, enqueue: number, places }
    }),
    ...records.map(({ at, ...record }): Fact => {
      const { job, run, outcome, worker, startedAt, dueAt } = record
      const own = { job, run, outcome, worker, startedAt, dueAt }
      return { ...base, what: 'recorded', ...own, recordedAt: at }
    }),
  ]
}

export function faultFacts(interruptions: readonly Interruption[]): readonly Fact[] {
  return interruptions.map(({ what, worker, from, to }): Fact => {
    const fault = { how: what, target: worker, from, to: Number.isFinite(to) ? to : null }
    return { at: from, process: 'harness', what: 'fault', ...fault }
  })
}

function ownKey(fact: Fact & { readonly job: string; readonly run: number }): string {
  return `${runKey(fact)} ${fact.process}`
}
