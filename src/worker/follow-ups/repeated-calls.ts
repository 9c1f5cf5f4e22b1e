import { append } from '../../core/maps.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import { identityOf } from './call-identity.ts'
import type { CallIdentity } from './call-identity.ts'

// Decides which calls of `run.enqueue` repeat those of an earlier run. ADR 43 has the reasons for each rule.

export interface Call extends CallIdentity {
  /** A hash of the carry at the time of the call. Undefined: unknown. */
  readonly position?: string | undefined
  readonly job: NewJob
  /** The carry did not change between the call and the last save of its run. */
  readonly isLast: boolean
  /** It was saved by a checkpoint, a wait or `RateLimited`, not by a failure. */
  readonly isProgress: boolean
  /** The name of the wait that saved it. */
  readonly wait?: string | undefined
}

export interface Selection<C> {
  readonly calls: readonly C[]
  /** The kind of a call for which the rules had to guess. */
  readonly ambiguousKind: string | undefined
}

/** Calls with the same key are the same follow-up. Undefined: the rule does not apply to this call. */
type Rule<C> = (call: C, isLater: boolean) => string | undefined

const MAX_COMPARED_FIELDS = 20
// A UUID, a token or a random fraction. Timestamps have at most 13 digits.
const RANDOM_VALUE = /(?=[\w-]{0,14}\d)(?:\w{15}|[\w-]{20})/

const byName: Rule<CallIdentity> = ({ name }) => name

/** The calls of successive runs, in order, without those that a later run has repeated. */
export function withoutRepeated(
  runs: readonly (readonly Call[])[],
  steps?: StepProgress,
): Selection<Call> {
  const unnamedRuns = runs.map((calls) => calls.filter(({ name }) => name === undefined))
  const loopKinds = keysInLoops(unnamedRuns, ({ kind }) => kind)
  const loopInputs = keysInLoops(unnamedRuns, ({ timeless }) => timeless)
  const loopExacts = keysInLoops(unnamedRuns, ({ exact }) => exact)
  const loopSteps = keysInLoops(unnamedRuns, afterStep)
  const loopSites = keysInLoops(runs, siteOf)
  const naming = changedNaming(runs, [
    ({ position }) => position,
    (call) => (loopSites.has(siteOf(call)) ? undefined : siteOf(call)),
  ])
  const pool = createPool<Call>([
    byName,
    unnamed(({ exact, position }) =>
      loopExacts.has(exact) ? position && exact + position : exact,
    ),
    unnamed(({ timeless, position }) =>
      loopInputs.has(timeless) ? position && timeless + position : timeless,
    ),
    // A replay sees the latest carry at each step.
    unnamed((call) => (loopSteps.has(afterStep(call)) ? undefined : afterStep(call))),
    ...naming.rules,
  ])
  const kindsAfterAdvance = groupByKind((runs.at(-1) ?? []).filter(({ isLast }) => isLast))
  const previousByKind = new Map<string, readonly Call[]>()
  let { ambiguousKind } = naming
  for (const calls of runs) {
    const added = new Set(pool.removeRepeatedBy(calls))
    for (const [kind, ofKind] of groupByKind(calls)) {
      const earlier = (previousByKind.get(kind) ?? []).filter((call) => pool.calls.has(call))
      const later = ofKind.filter((call) => added.has(call))
      previousByKind.set(kind, ofKind)
      if (earlier.length === 0 || later.length === 0) continue
      const isLoop = loopKinds.has(kind)
      if (
        !isLoop ||
        sharesUniqueField(earlier, later) ||
        // A call that was recognized shows that the inputs are not random.
        (later.length === ofKind.length && RANDOM_VALUE.test(later[0]?.job.payload ?? '')) ||
        later.some(({ timeless }) => loopInputs.has(timeless))
      )
        ambiguousKind = kind
      if (isLoop && kindsAfterAdvance.has(kind)) continue
      const pairs = isLoop
        ? repeatedIteration(earlier, later)
        : repeatedAttempt(earlier, later, steps)
      for (const [call, repeat] of pairs) {
        pool.replace(call, repeat)
        ambiguousKind = kind
      }
    }
    pool.add(calls)
  }
  const { repeats } = pool
  for (const [kind, calls] of runs.flatMap((run) => [...groupByKind(run)]))
    if (loopKinds.has(kind) && keepEqualItems(calls, repeats)) ambiguousKind = kind
  return { calls: inOrder(runs, repeats), ambiguousKind }
}

/**
 * A deploy may add or remove a name. The rules pair a named call with an equal unnamed one that has one of its `places`.
 * If one run makes both, they are different follow-ups.
 */
function changedNaming<C extends CallIdentity>(
  runs: readonly (readonly C[])[],
  places: readonly ((call: C) => string | undefined)[],
): { readonly rules: readonly Rule<C>[]; readonly ambiguousKind: string | undefined } {
  const rules: Rule<C>[] = []
  let ambiguousKind: string | undefined
  for (const field of ['exact', 'timeless'] as const) {
    const changed = withAndWithoutName(runs.flat(), field)
    for (const calls of runs)
      for (const hash of withAndWithoutName(calls, field).keys()) changed.delete(hash)
    if (changed.size === 0) continue
    ambiguousKind = changed.values().next().value
    for (const placeOf of places) {
      rules.push((call, isLater) => {
        const place = changed.has(call[field]) ? placeOf(call) : undefined
        const change = isLater === (call.name === undefined) ? 'removed' : 'added'
        return place && change + call[field] + place
      })
    }
  }
  return { rules, ambiguousKind }
}

/** The hashes that a named and an unnamed call share, each with its kind. */
function withAndWithoutName(
  calls: readonly CallIdentity[],
  field: 'exact' | 'timeless',
): Map<string, string> {
  const named = new Set(calls.filter(({ name }) => name !== undefined).map((call) => call[field]))
  const shared = calls.filter((call) => call.name === undefined && named.has(call[field]))
  return new Map(shared.map((call) => [call[field], call.kind]))
}

function siteOf({ kind, step = '' }: CallIdentity): string {
  return `${kind}\u0000${step}`
}

/** Whether a later call has a field, such as an id, of exactly one earlier call. The rest may be a random value. */
function sharesUniqueField(earlier: readonly Call[], later: readonly Call[]): boolean {
  const fields = later[0]?.job.payload.split(/[,{}]/, MAX_COMPARED_FIELDS) ?? []
  const others = [earlier, later].map((calls) =>
    calls.map(({ job }) => job.payload.split(/[,{}]/, MAX_COMPARED_FIELDS)),
  )
  return fields.some((field, index) =>
    others.every((calls) => calls.filter((each) => each[index] === field).length === 1),
  )
}

function afterStep({ timeless, step = '' }: Call): string {
  return timeless + step
}

/** A loop that enqueues before it advances repeats its last iteration, perhaps with other inputs. */
function repeatedIteration(earlier: readonly Call[], later: readonly Call[]): [Call, Call][] {
  const last = earlier.filter(({ isLast }) => isLast)
  return pair(
    last,
    later.filter(({ position }) => position === last[0]?.position),
  )
}

/** A handler counts its attempts in the carry, and then enqueues one job whose input differs each time. */
function repeatedAttempt(
  earlier: readonly Call[],
  later: readonly Call[],
  steps: StepProgress | undefined,
): [Call, Call][] {
  if (earlier.length > 1 || later.length > 1) return []
  // A loop that the carry has advanced does not request its earlier waits again.
  const isReplayed = ({ wait }: Call): boolean =>
    wait !== undefined && steps?.hasUsed(wait) === true
  return pair(
    earlier.filter((call) => call.isLast && (!call.isProgress || isReplayed(call))),
    later,
  )
}

function pair(earlier: readonly Call[], later: readonly Call[]): [Call, Call][] {
  return earlier.flatMap((call, index): [Call, Call][] => {
    const repeat = later[index]
    return repeat !== undefined && repeat.job.keyed?.key === call.job.keyed?.key
      ? [[call, repeat]]
      : []
  })
}

/**
 * A later run repeats only the calls before a loop, and its last iterations. An equal call in between is another item
 * of the list, so this removes it from `repeats`. Returns whether any call may be such an item.
 */
function keepEqualItems(calls: readonly Call[], repeats: Map<Call, Call>): boolean {
  const first = calls.findIndex((call) => !repeats.has(call))
  const last = calls.findLastIndex((call) => !repeats.has(call))
  let isAmbiguous = false
  for (const [index, call] of calls.slice(0, last + 1).entries()) {
    const repeat = repeats.get(call)
    if (repeat === undefined || repeat.position === call.position) continue
    isAmbiguous = true
    if (index > first) repeats.delete(call)
  }
  return isAmbiguous
}

/** A repeat stays before the calls that followed it and were not repeated. Their order matters if they share a key. */
function inOrder<C>(runs: readonly (readonly C[])[], repeats: ReadonlyMap<C, C>): C[] {
  const latest = new Map<C, C>()
  for (const [call, repeat] of [...repeats].toReversed())
    latest.set(call, latest.get(repeat) ?? repeat)
  const placed = runs.flatMap((calls) =>
    calls.slice(0, calls.findLastIndex((call) => !repeats.has(call)) + 1),
  )
  return [...new Set(placed.map((call) => latest.get(call) ?? call))]
}

/** How far the current run of a workflow has come. */
export interface StepProgress {
  readonly lastUsed: string | undefined
  hasUsed(name: string): boolean
}

/** Removes the calls whose jobs an earlier pause of the workflow has written. `written` is for its next run. */
export function withoutWritten<C extends CallIdentity>(
  calls: readonly C[],
  earlier: readonly CallIdentity[],
  steps: StepProgress | undefined,
): Selection<C> & { readonly written: readonly CallIdentity[] } {
  const stepsOfCalls = new Set(calls.map(({ step }) => step))
  // After a step that this run has skipped, an identical call belongs to another iteration.
  const isReplayed = ({ step }: CallIdentity): boolean =>
    step === undefined || stepsOfCalls.has(step) || steps?.hasUsed(step) === true
  const naming = changedNaming([earlier, calls], [siteOf])
  const pool = createPool<CallIdentity>([
    byName,
    unnamed(({ exact }) => exact),
    unnamed(({ timeless }) => timeless),
    ...naming.rules,
  ])
  const isComparable = (call: CallIdentity): boolean => call.name !== undefined || isReplayed(call)
  pool.add(earlier.filter(isComparable))
  const added = new Set(pool.removeRepeatedBy(calls))
  const unrepeated = [...pool.calls]
  const unrepeatedKinds = groupByKind(unrepeated)
  // A repeat after the last step may be meant for each pause. A new input before it may be a random value.
  const ambiguous = calls.find(
    (call) =>
      call.name === undefined &&
      (call.step === steps?.lastUsed
        ? !added.has(call)
        : added.has(call) && unrepeatedKinds.has(call.kind)),
  )
  const written = [
    ...earlier.filter((call) => !isComparable(call)),
    ...unrepeated.filter(({ name }) => name !== undefined),
    ...calls.map(identityOf),
  ]
  return { calls: [...added], ambiguousKind: ambiguous?.kind ?? naming.ambiguousKind, written }
}

interface Pool<C> {
  readonly calls: ReadonlySet<C>
  /** For each removed call, the one that repeats it. */
  readonly repeats: Map<C, C>
  /** False: the call was removed before. */
  replace(call: C, repeat: C): boolean
  add(calls: readonly C[]): void
  /** Removes at most one call for each of `later`. Returns those that repeat none. */
  removeRepeatedBy<L extends C>(later: readonly L[]): readonly L[]
}

/** Earlier calls, with an index for each rule. The first rule takes precedence. */
function createPool<C>(rules: readonly Rule<C>[]): Pool<C> {
  const calls = new Set<C>()
  const indexes = rules.map((rule) => ({ rule, byKey: new Map<string | undefined, C[]>() }))
  const repeats = new Map<C, C>()

  function replace(call: C, repeat: C): boolean {
    if (!calls.delete(call)) return false
    repeats.set(call, repeat)
    return true
  }

  function removeOne(repeat: C, candidates: C[] = []): boolean {
    for (let call = candidates.pop(); call !== undefined; call = candidates.pop())
      if (replace(call, repeat)) return true
    return false
  }

  return {
    calls,
    repeats,
    replace,
    add(added) {
      for (const call of added) calls.add(call)
      for (const { rule, byKey } of indexes)
        for (const call of added.toReversed()) push(byKey, rule(call, false), call)
    },
    removeRepeatedBy(later) {
      let rest = later
      for (const { rule, byKey } of indexes)
        rest = rest.filter((call) => !removeOne(call, byKey.get(rule(call, true))))
      return rest
    },
  }
}

/** The keys of the calls that one run has made at more than one position. */
function keysInLoops(
  runs: readonly (readonly Call[])[],
  keyOf: (call: Call) => string,
): Set<string> {
  const keys = new Set<string>()
  for (const calls of runs) {
    const positions = new Map<string, string>()
    for (const call of calls) {
      const { position } = call
      if (position === undefined) continue
      const key = keyOf(call)
      if ((positions.get(key) ?? position) !== position) keys.add(key)
      positions.set(key, position)
    }
  }
  return keys
}

function unnamed<C extends CallIdentity>(rule: Rule<C>): Rule<C> {
  return (call, isLater) => (call.name === undefined ? rule(call, isLater) : undefined)
}

/** Omits named calls, which need no guess. */
function groupByKind<C extends CallIdentity>(calls: readonly C[]): Map<string, C[]> {
  const groups = new Map<string, C[]>()
  for (const call of calls) if (call.name === undefined) push(groups, call.kind, call)
  return groups
}

function push<K, V>(map: Map<K, V[]>, key: K | undefined, value: V): void {
  if (key !== undefined) append(map, key, value)
}
