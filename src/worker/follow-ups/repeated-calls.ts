import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import { beforeAddedGroup, identityOf } from './call-identity.ts'
import type { CallIdentity } from './call-identity.ts'

// Decides which calls of `run.enqueue` repeat those of an earlier run: those with the same name. A call without a name
// is repeated only by an equal one (ADR 43).

export interface Call extends CallIdentity {
  /** A hash of the carry at the time of the call. Undefined: unknown. */
  readonly position?: string | undefined
  readonly job: NewJob
}

/** Calls with the same key are the same follow-up. Undefined: the rule does not apply to this call. */
type Rule<C> = (call: C, isLater: boolean) => string | undefined

const byName: Rule<CallIdentity> = ({ name }) => name

/** The calls of successive runs, in order, without those that a later run has repeated. */
export function withoutRepeated(made: readonly (readonly Call[])[]): readonly Call[] {
  const hasUnnamed = made.some((calls) => calls.some(isUnnamed))
  const runs = hasUnnamed
    ? made.map((calls, index) => beforeAddedGroup(calls, made.slice(0, index).flat()))
    : made
  const rules = hasUnnamed ? [byName, ...rulesForSavedUnnamed(runs)] : [byName]
  const repeats = new Map<Call, Call>()
  let earlier: readonly Call[] = []
  for (const calls of runs) {
    for (const [call, repeat] of findRepeats(earlier, calls, rules)) repeats.set(call, repeat)
    earlier = [...earlier.filter((call) => !repeats.has(call)), ...calls]
  }
  if (hasUnnamed) for (const calls of runs) keepEqualItems(calls, repeats)
  return inOrder(runs, repeats)
}

/**
 * Releases up to 0.7.0 saved unnamed calls. An equal call repeats one, unless a run has made it at several positions.
 * That is a loop with equal inputs, whose iterations differ only in the carry, or in the step before them.
 */
function rulesForSavedUnnamed(runs: readonly (readonly Call[])[]): Rule<Call>[] {
  function outsideLoops(keyOf: (call: Call) => string): Rule<Call> {
    const inLoops = keysInLoops(runs, keyOf)
    return (call) => (inLoops.has(keyOf(call)) ? undefined : keyOf(call))
  }
  const rules: Rule<Call>[] = [
    ({ exact, position }) => position && exact + position,
    ({ timeless, position }) => position && timeless + position,
    outsideLoops(({ exact }) => exact),
    outsideLoops(({ timeless }) => timeless),
    outsideLoops(({ timeless, step = '' }) => timeless + step),
  ]
  return rules.flatMap((rule) => [ifUnnamed(rule, 'earlier'), ifUnnamed(rule, 'later')])
}

/** The keys of the calls that one run has made at more than one position. */
function keysInLoops(
  runs: readonly (readonly Call[])[],
  keyOf: (call: Call) => string,
): Set<string> {
  const keys = new Set<string>()
  for (const calls of runs) {
    const positions = new Map<string, string | undefined>()
    for (const call of calls) {
      const key = keyOf(call)
      if (positions.has(key) && positions.get(key) !== call.position) keys.add(key)
      positions.set(key, call.position)
    }
  }
  return keys
}

/**
 * A later run repeats only the calls before a loop, and its last iterations. An equal call in between is another item
 * of the list, so this removes it from `repeats`.
 */
function keepEqualItems(calls: readonly Call[], repeats: Map<Call, Call>): void {
  for (const ofKind of Map.groupBy(calls.filter(isUnnamed), ({ kind }) => kind).values()) {
    const first = ofKind.findIndex((call) => !repeats.has(call))
    const last = ofKind.findLastIndex((call) => !repeats.has(call))
    for (const call of ofKind.slice(first, last)) {
      if (repeats.get(call)?.position !== call.position) repeats.delete(call)
    }
  }
}

/** A repeat stays before the calls that followed it and were not repeated. Their order matters if they share a key. */
function inOrder<C>(runs: readonly (readonly C[])[], repeats: ReadonlyMap<C, C>): C[] {
  const latest = new Map<C, C>()
  const later = runs.flat().toReversed()
  for (const call of later) {
    const repeat = repeats.get(call)
    if (repeat !== undefined) latest.set(call, latest.get(repeat) ?? repeat)
  }
  const placed = runs.flatMap((calls) =>
    calls.slice(0, calls.findLastIndex((call) => !repeats.has(call)) + 1),
  )
  return [...new Set(placed.map((call) => latest.get(call) ?? call))]
}

const EQUAL_CALLS: Rule<CallIdentity>[] = [({ exact }) => exact, ({ timeless }) => timeless]

// The last rules are for a deploy that adds or removes a name.
const WRITTEN_RULES: readonly Rule<CallIdentity>[] = [
  byName,
  ...EQUAL_CALLS.map((rule) => ifUnnamed(ifUnnamed(rule, 'earlier'), 'later')),
  ...EQUAL_CALLS.flatMap((rule) => {
    const afterStep: Rule<CallIdentity> = (call, isLater) =>
      `${rule(call, isLater)}${call.step ?? ''}`
    return [ifUnnamed(afterStep, 'earlier'), ifUnnamed(afterStep, 'later')]
  }),
]

/** Removes the calls whose jobs an earlier pause of the workflow has written. `written` is for its next run. */
export function withoutWritten<C extends CallIdentity>(
  made: readonly C[],
  earlier: readonly CallIdentity[],
  steps?: { hasUsed(name: string): boolean },
): { readonly calls: readonly C[]; readonly written: readonly CallIdentity[] } {
  const calls = beforeAddedGroup(made, earlier)
  const stepsOfCalls = new Set(calls.map(({ step }) => step))
  // After a step that this run has skipped, an identical call belongs to another iteration.
  const isComparable = ({ name, step }: CallIdentity): boolean =>
    name !== undefined ||
    step === undefined ||
    stepsOfCalls.has(step) ||
    steps?.hasUsed(step) === true
  const repeats = findRepeats(earlier.filter(isComparable), calls, WRITTEN_RULES)
  const repeated = new Set(repeats.values())
  const kept = earlier.filter(
    (call) => !isComparable(call) || (!isUnnamed(call) && !repeats.has(call)),
  )
  return {
    calls: calls.filter((call) => !repeated.has(call)),
    written: [...kept, ...calls.map(identityOf)],
  }
}

/** Pairs earlier calls with their repeats. Each call is in at most one pair, and the first rule takes precedence. */
function findRepeats<C>(
  earlier: readonly C[],
  later: readonly C[],
  rules: readonly Rule<C>[],
): Map<C, C> {
  const repeats = new Map<C, C>()
  let rest = later
  for (const rule of rules) {
    const unrepeated = earlier.filter((call) => !repeats.has(call)).toReversed()
    const byKey = Map.groupBy(unrepeated, (call) => rule(call, false))
    // Calls to which the rule does not apply must not match each other.
    byKey.delete(undefined)
    rest = rest.filter((repeat) => {
      const call = byKey.get(rule(repeat, true))?.pop()
      if (call !== undefined) repeats.set(call, repeat)
      return call === undefined
    })
  }
  return repeats
}

/** Restricts a rule to pairs in which the earlier call, or the later one, has no name. */
function ifUnnamed<C extends CallIdentity>(rule: Rule<C>, side: 'earlier' | 'later'): Rule<C> {
  return (call, isLater) =>
    isLater === (side === 'later') && !isUnnamed(call) ? undefined : rule(call, isLater)
}

function isUnnamed({ name }: CallIdentity): boolean {
  return name === undefined
}
