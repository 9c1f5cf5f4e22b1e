import { isDeepStrictEqual } from 'node:util'
import type { Effect, Evidence } from './evidence.ts'
import { expectedEffects, expectedResult } from './model.ts'

/** Where the evidence differs from the model, a sentence for each. */
export function violationsOf(evidence: Evidence): string[] {
  return [
    ...jobViolations(evidence),
    ...resultViolations(evidence),
    ...effectViolations(evidence),
    ...pathViolations(evidence),
  ]
}

function* jobViolations({ jobs }: Evidence): Generator<string> {
  for (const { id, state, detail } of jobs) {
    if (state === null) yield `job ${id} waits forever: ${detail}`
  }
  for (const [name, same] of groupBy(jobs, (job) => job.name)) {
    if (same.length > 1) yield `${name} was started ${same.length} times`
  }
}

function* resultViolations({ started, jobs }: Evidence): Generator<string> {
  const byId = new Map(jobs.map((job) => [job.id, job]))
  for (const { id, plan } of started) {
    const job = byId.get(id)
    const expected = expectedResult(plan)
    if (job === undefined) yield `workflow ${plan.name} is lost`
    else if (job.state === null) continue
    else if (job.state !== 'completed') yield `workflow ${plan.name} is ${job.state}: ${job.detail}`
    else if (!isDeepStrictEqual(job.result, expected)) {
      yield `workflow ${plan.name} returned ${JSON.stringify(job.result)}, not ${JSON.stringify(expected)}`
    }
  }
}

function* effectViolations({ started, effects }: Evidence): Generator<string> {
  const left = groupBy(effects, ({ name }) => name)
  for (const { name, isTransaction } of started.flatMap(({ plan }) => expectedEffects(plan))) {
    const calls = left.get(name) ?? []
    left.delete(name)
    if (calls.length === 0) yield `effect ${name} is missing`
    if (isTransaction && calls.length > 1) yield `transaction ${name} was committed again`
    if (differ(calls, 'key')) yield `effect ${name} has two keys`
  }
  for (const name of left.keys()) yield `effect ${name} is in no plan`
  for (const [key, calls] of groupBy(effects, (effect) => effect.key)) {
    if (differ(calls, 'name')) yield `two effects have the key ${key}`
  }
}

/** Whichever runs made the effects of a plan, each has seen the beginning of one and the same history. */
function* pathViolations({ effects }: Evidence): Generator<string> {
  for (const [plan, calls] of groupBy(effects, planOf)) {
    const histories = calls.flatMap(({ seen }) => (seen === '' ? [] : `${seen},`))
    const longest = histories.reduce((a, b) => (b.length > a.length ? b : a), '')
    if (histories.some((each) => !longest.startsWith(each))) {
      yield `two runs of ${plan} got different outcomes`
    }
  }
}

/** Plans and parts alternate in a name: `7` and `7.2.0` are plans, `7.2` is a part of the first. */
function planOf({ name }: Effect): string {
  const path = name.split('.')
  return path.length % 2 === 1 ? name : path.slice(0, -1).join('.')
}

function differ(effects: readonly Effect[], column: keyof Effect): boolean {
  return new Set(effects.map((effect) => effect[column])).size > 1
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string | null): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const key = keyOf(item)
    if (key !== null) groups.set(key, [...(groups.get(key) ?? []), item])
  }
  return groups
}
