import { runSql } from '../../support/sql.ts'
import { violationsOf } from '../processes/check.ts'
import { jobsOf, recordsOf } from '../processes/evidence.ts'
import type { Interruption, RunRecord, TortureJob } from '../processes/evidence.ts'
import type { Fact } from '../history/fact.ts'
import { checkHistory } from '../history/check.ts'
import { readFacts } from '../history/log.ts'
import { committedOrders, effectFacts } from '../processes/orders.ts'
import { evidenceOf as outboxEvidence } from './outbox-evidence.ts'
import { evidenceOf as streamEvidence } from '../streams/evidence.ts'
import { FAILURE_LIMIT } from '../processes/task.ts'
import { enqueuesOf, executionsOf, tableFacts } from '../processes/convert-facts.ts'
import { FOLLOWERS } from './consumers.ts'
import type { ProcessGroup, InjectedFault } from './process-group.ts'
import { invariantViolations } from './invariants.ts'

/** The logs and table contents at the end, and the violations in them. */
export interface ChaosEvidence {
  readonly facts: readonly Fact[]
  readonly jobs: readonly TortureJob[]
  readonly records: readonly RunRecord[]
  readonly events: number
  readonly messages: number
  /** Tasks that reached their limit because their transactions found no database. */
  readonly starved: number
  readonly violations: readonly string[]
}

export async function chaosEvidence(
  url: string,
  { logs, shutdowns }: Pick<ProcessGroup, 'logs' | 'shutdowns'>,
  faults: readonly InjectedFault[],
): Promise<ChaosEvidence> {
  const logged = logs.flatMap(readFacts)
  const interruptions = [...faults, ...shutdowns].flatMap(interruptionsOf)
  const [jobs, records] = [await jobsOf(url), await recordsOf(url)]
  const facts = [
    ...logged,
    ...faults.map(factOf),
    ...tableFacts(jobs, records),
    ...(await effectFacts(url)),
    ...(await fireFacts(url)),
    ...(await waitedFacts(url)),
  ]
  const starved = await starvedTasks(url)
  const stream = await streamEvidence(url, FOLLOWERS)
  const outbox = await outboxEvidence(await outboxSchemaUrl(url))
  return {
    facts,
    jobs,
    records,
    events: stream.events,
    messages: outbox.committed,
    starved: starved.size,
    violations: [
      ...checkHistory(facts),
      ...(await taskViolations(url, { jobs, records, logged, interruptions, starved })),
      ...(await invariantViolations(url, facts)),
      ...stream.violations,
      ...outbox.violations,
    ],
  }
}

function factOf({ how, target, from, to }: InjectedFault): Fact {
  // A kill has no end.
  const fault = { how, target, from, to: how === 'kill' ? null : to }
  return { at: from, process: 'harness', what: 'fault', ...fault }
}

/** The tables that record the outbox's deliveries are in their own schema. */
async function outboxSchemaUrl(url: string): Promise<string> {
  const post = new URL(url)
  post.searchParams.set('options', '-c search_path=post')
  return post.href
}

async function waitedFacts(url: string): Promise<readonly Fact[]> {
  const rows = await runSql(url, 'select job_id from millrace.finished where started_at is null')
  const logged = { process: 'tables', at: 0, what: 'ended-waiting' } as const
  return rows.map(({ job_id: job }) => ({ ...logged, job: String(job) }))
}

/** The expected and actual fires of both schedules, from the first fire to the last. */
async function fireFacts(url: string): Promise<readonly Fact[]> {
  const rows = await runSql(
    url,
    `select schedule, extract(epoch from boundary)::float8 * 1000 as boundary
     from millrace.jobs where schedule is not null order by boundary`,
  )
  const logged = { process: 'tables', at: 0 }
  const fired = rows.map(({ schedule, boundary }) => {
    const own = { schedule: String(schedule), boundary: Number(boundary) }
    return { ...logged, what: 'fired', ...own } as const
  })
  const due = [...STEPS].flatMap(([schedule, step]) => {
    const own = fired.filter((each) => each.schedule === schedule)
    const [first, last] = [own[0]?.boundary ?? 0, own.at(-1)?.boundary ?? -1]
    const count = Math.floor((last - first) / step) + 1
    return Array.from({ length: count }, (_, index) => {
      return { ...logged, what: 'due', schedule, boundary: first + index * step } as const
    })
  })
  return [...fired, ...due]
}

const STEPS: ReadonlyMap<string, number> = new Map([
  ['each second', 1_000],
  ['each third', 3_000],
])

interface TaskEvidence {
  readonly jobs: readonly TortureJob[]
  readonly records: readonly RunRecord[]
  readonly logged: readonly Fact[]
  readonly interruptions: readonly Interruption[]
  readonly starved: ReadonlySet<string>
}

// With a limit of six failures and a short backoff, any task may end like this.
async function starvedTasks(url: string): Promise<ReadonlySet<string>> {
  const rows = await runSql(
    url,
    `select job_id from millrace.finished where kind = 'torture' and error ->> 'code' = 'DATABASE'`,
  )
  return new Set(rows.map(({ job_id: job }) => String(job)))
}

/** Applies the checker of `processes` to the tasks, whose inputs say how they must end. */
async function taskViolations(url: string, all: TaskEvidence): Promise<readonly string[]> {
  const jobs = all.jobs
    .filter(({ ends }) => ENDS.has(ends))
    .map((job) => (all.starved.has(job.id) ? { ...job, ends: 'failed' as const } : job))
  const tasks = new Set(jobs.map(({ id }) => id))
  const numbers = new Set(jobs.map(({ number }) => number))
  const orders = await committedOrders(url)
  return violationsOf({
    jobs,
    records: all.records.filter(({ job }) => tasks.has(job)),
    executions: executionsOf(all.logged).filter(({ job }) => tasks.has(job)),
    enqueues: enqueuesOf(all.logged, orders).filter(({ number, id }) => {
      return numbers.has(number) || (id === null ? orders.has(number) : tasks.has(id))
    }),
    interruptions: all.interruptions,
    failureLimit: FAILURE_LIMIT,
  })
}

const ENDS: ReadonlySet<string> = new Set(['completed', 'gave-up', 'failed'])

// Leases may be lost for this long after a network or server fault. The worker must still abort
// those runs.
const AFTEREFFECT_MS = 10_000

/** Producers work, too: one that is killed may have had enqueues and jobs in progress. */
function interruptionsOf({
  how,
  target: worker,
  from,
  to,
}: InjectedFault): readonly Interruption[] {
  if (how === 'kill') {
    return [
      { what: 'kill', worker, from, to: Number.POSITIVE_INFINITY },
      { what: 'kill-producer', worker, from, to },
    ]
  }
  if (how === 'freeze') return [{ what: 'freeze', worker, from, to }]
  return [{ what: 'crash', worker, from, to: to + AFTEREFFECT_MS }]
}
