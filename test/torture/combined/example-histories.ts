import { check } from './check.ts'
import { parseCombination } from './combinations.ts'
import { historyOf } from './history.ts'
import type { Entry, History, ObservedJob } from './history.ts'
import { ITEMS } from './kinds.ts'
import type { FactData, RunFact } from './log.ts'
import type { Member } from './members.ts'

export interface Example {
  /** In an outage of the first 100 ms. */
  readonly loses?: Member['loses']
  readonly features?: string
  readonly facts?: readonly (FactData & { readonly at?: number })[]
  readonly jobs?: readonly Partial<ObservedJob>[]
  readonly children?: readonly Partial<ObservedJob>[]
}

const JOB: ObservedJob = {
  id: 'a',
  state: 'completed',
  parent: null,
  run: 1,
  failures: 0,
  result: 1,
  successor: undefined,
  journal: [{ outcome: 'completed', run: 1, at: 0 }],
  followUps: [],
  hooks: 0,
  effects: [],
}

export function history({
  features = 'event=none',
  facts = [],
  jobs = [],
  children = [],
  loses,
}: Example): History {
  const log = facts.map((fact, position) => ({
    at: position,
    position,
    process: 'worker',
    trial: 'trial',
    ...fact,
  }))
  return historyOf({
    trial: { ...parseCombination(features), name: 'trial' },
    facts: log,
    outages: loses && { loses, spans: [{ from: 0, to: 100 }], probes: log },
    jobs: jobs.map((job) => ({ ...JOB, ...job })),
    children: children.map((job) => ({ ...JOB, id: 'child', parent: 'a', ...job })),
    errors: [],
  })
}

type FactOf<What> = Extract<FactData, { what: What }>

interface RunFacts {
  readonly did: (fact: RunFact) => FactData
  readonly start: FactOf<'started'>
  readonly inBatch: FactData
  readonly call: FactOf<'enqueued' | 'rolled-back'>
  readonly work: readonly FactData[]
  readonly end: FactData
  readonly exposed: FactData
  readonly abort: (error: string) => FactData
}

export function runOf(job: string, run: number, revision: number): RunFacts {
  const did = (fact: RunFact) => ({ job, run, ...fact })
  const start = {
    job,
    run,
    what: 'started',
    key: 'subject',
    revisions: [revision],
    item: 0,
  } as const
  return {
    did,
    start,
    inBatch: { ...start, batch: 'batch' },
    call: {
      what: 'enqueued',
      job,
      key: 'subject',
      revision,
      outcome: 'inserted',
      since: 0,
    } as const,
    work: ITEMS.map((item) => did({ what: 'working', item })),
    end: did({ what: 'returned' }),
    exposed: did({ what: 'exposed' }),
    abort: (error: string) => did({ what: 'aborted', error }),
  }
}

export const ended = (outcome: Entry['outcome']): Pick<ObservedJob, 'journal'> => ({
  journal: [{ outcome, run: 1, at: 0 }],
})

export const violatedRules = (example: Example): readonly string[] =>
  check(history(example)).map(({ rule }) => rule)
