import { DIGEST_SIZE } from './digest.ts'
import type { Evidence, JobRow } from './evidence.ts'
import type { Delivery } from './payloads.ts'
import type { Recount } from './recount.ts'

/** The data to compare: the tables, the webhooks, and the sums computed from these. */
export interface CheckInput {
  readonly evidence: Evidence
  readonly deliveries: readonly Delivery[]
  readonly expected: Recount
}

/** An invariant, and a function that returns its violations. */
export interface Rule {
  readonly rule: string
  readonly findViolations: (input: CheckInput) => readonly string[]
}

export const RULES: readonly Rule[] = [
  { rule: 'every webhook is stored once, unchanged', findViolations: checkStored },
  { rule: 'every webhook has one job, and every job has a webhook', findViolations: checkPairs },
  { rule: 'every job has ended, and is listed once', findViolations: checkEnded },
  { rule: 'every job still has its exact input', findViolations: checkInputs },
  { rule: 'one job is dead: the one that gave up', findViolations: checkDeadJobs },
  { rule: 'every run is recorded once', findViolations: checkRuns },
  { rule: 'every failure is recorded', findViolations: checkFailures },
  { rule: 'every processed webhook took effect once', findViolations: checkEffects },
  { rule: 'the sums by repository match the payloads', findViolations: checkRepositories },
  { rule: 'the sums by sender match the payloads', findViolations: checkSenders },
  { rule: 'the sums of the projection match the payloads', findViolations: checkTotals },
  { rule: 'the digest of the workflow matches the payloads', findViolations: checkDigest },
]

function checkStored({ evidence, deliveries }: CheckInput): readonly string[] {
  const expectedById = new Map(deliveries.map(({ id, event, body }) => [id, `${event} ${body}`]))
  const stored = evidence.deliveries.map(({ id, event, body }) => [id, `${event} ${body}`] as const)
  return differences('delivery', expectedById, stored)
}

function checkPairs({ evidence }: CheckInput): readonly string[] {
  const jobs = new Map(evidence.jobs.map(({ id, kind }) => [id, kind]))
  const pairs = evidence.deliveries.map(({ job, event }) => [job, `github.${event}`] as const)
  return differences('job', jobs, pairs)
}

function checkEnded({ evidence }: CheckInput): readonly string[] {
  const repeated = evidence.jobs.filter(({ id }, index) => evidence.jobs[index - 1]?.id === id)
  const unfinished = evidence.jobs.filter(({ state }) => state !== 'completed' && state !== 'dead')
  return [
    ...repeated.map(({ id }) => `job ${id} is listed twice`),
    ...unfinished.map(({ id, state }) => `job ${id} is ${state}`),
  ]
}

function checkInputs({ evidence }: CheckInput): readonly string[] {
  const inputs = new Map(
    evidence.deliveries.map(({ id, body, job }) => [job, `{"delivery":"${id}","payload":${body}}`]),
  )
  const changed = evidence.jobs.filter(({ id, payload }) => payload !== inputs.get(id))
  return changed.map(({ id }) => `job ${id} has a different input`)
}

function checkDeadJobs({ evidence, expected }: CheckInput): readonly string[] {
  const jobs = new Map(evidence.deliveries.map(({ id, job }) => [id, job]))
  const expectedById = new Map(
    [...expected.unprocessable].map((id) => [jobs.get(id) ?? '', 'gave-up']),
  )
  const dead = evidence.jobs.filter(({ state }) => state === 'dead')
  return differences(
    'dead job',
    expectedById,
    dead.map(({ id, detail }) => [id, detail ?? '']),
  )
}

function checkRuns({ evidence }: CheckInput): readonly string[] {
  const recorded = Map.groupBy(evidence.runs, ({ job }) => job)
  return evidence.jobs.flatMap((job) => {
    const runs = (recorded.get(job.id) ?? []).map(({ run }) => run)
    const isComplete = runs.length === job.run && runs.every((run, index) => run === index + 1)
    return isComplete ? [] : [`job ${job.id} started ${job.run} runs, recorded: ${listed(runs)}`]
  })
}

function checkFailures({ evidence }: CheckInput): readonly string[] {
  const recorded = Map.groupBy(evidence.failures, (job) => job)
  const count = ({ id }: JobRow): number => recorded.get(id)?.length ?? 0
  const wrong = evidence.jobs.filter((job) => job.failures !== count(job))
  return wrong.map(
    (job) => `job ${job.id} counts ${job.failures} failures, recorded: ${count(job)}`,
  )
}

function checkEffects({ deliveries, evidence, expected }: CheckInput): readonly string[] {
  const possible = deliveries.filter(({ id }) => !expected.unprocessable.has(id))
  return differences(
    'effect of delivery',
    new Map(possible.map(({ id }) => [id, ''])),
    evidence.processed.map((id) => [id, '']),
  )
}

function checkRepositories({ evidence, expected }: CheckInput): readonly string[] {
  return differences(
    'repository',
    new Map([...expected.repositories].map(([name, row]) => [name, JSON.stringify(row)])),
    evidence.repositories.map((row) => [row.name, JSON.stringify(row)]),
  )
}

function checkSenders({ evidence, expected }: CheckInput): readonly string[] {
  return differences(
    'sender',
    new Map([...expected.senders].map(([login, row]) => [login, JSON.stringify(row)])),
    evidence.senders.map((row) => [row.login, JSON.stringify(row)]),
  )
}

function checkTotals({ evidence, expected }: CheckInput): readonly string[] {
  return differences(
    'projection of event',
    new Map([...expected.events].map(([event, row]) => [event, JSON.stringify(row)])),
    evidence.totals.map((row) => [row.event, JSON.stringify(row)]),
  )
}

function checkDigest({ evidence, expected }: CheckInput): readonly string[] {
  const busiest = [...expected.repositories.values()]
    .toSorted((a, b) => b.deliveries - a.deliveries || (a.name < b.name ? -1 : 1))
    .slice(0, DIGEST_SIZE)
  return differences(
    'digest of',
    new Map(busiest.map((row) => [row.name, JSON.stringify(row)])),
    evidence.digest.map((row) => [row.name, JSON.stringify(row)]),
  )
}

/** Compares names and values. Returns those that are missing, unexpected, duplicate or different. */
function differences(
  what: string,
  expected: ReadonlyMap<string, string>,
  found: readonly (readonly [name: string, value: string])[],
): readonly string[] {
  const names = new Set(found.map(([name]) => name))
  const missing = [...expected.keys()].filter((name) => !names.has(name))
  const seen = new Set<string>()
  const wrong = found.flatMap(([name, value]) => {
    const isRepeated = seen.has(name)
    seen.add(name)
    if (isRepeated) return [`${what} ${name} appears twice`]
    const expectedValue = expected.get(name)
    if (expectedValue === undefined) return [`${what} ${name} is unexpected`]
    if (expectedValue === value) return []
    return [`${what} ${name} is ${truncate(value)}, expected ${truncate(expectedValue)}`]
  })
  return [...missing.map((name) => `${what} ${name} is missing`), ...wrong]
}

function listed(runs: readonly number[]): string {
  return runs.length === 0 ? 'none' : runs.join(', ')
}

function truncate(text: string): string {
  return text.length > 100 ? `${text.slice(0, 97)}...` : text
}
