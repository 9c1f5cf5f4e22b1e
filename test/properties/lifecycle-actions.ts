import * as fc from 'fast-check'
import type { NewJob } from './lifecycle-enqueue.ts'
import type { KindName } from './lifecycle-kinds.ts'
import type { RunEnd, Run } from './lifecycle-model.ts'

/** An action on a mill. It names its jobs and runs, so that a sequence can be read as a script. */
export type Action =
  | { readonly do: 'enqueue'; readonly newJob: NewJob }
  /**
   * With `once` it sends one statement; otherwise it claims until all slots are full or no job is
   * left.
   */
  | { readonly do: 'claim'; readonly worker: WorkerName; readonly once: boolean }
  | {
      readonly do: 'settle'
      readonly run: Run
      readonly runEnd: RunEnd
      readonly follow: NewJob | null
    }
  | { readonly do: 'checkpoint'; readonly run: Run; readonly carry: number }
  | { readonly do: 'renew'; readonly worker: WorkerName }
  | { readonly do: 'crash'; readonly worker: WorkerName }
  | { readonly do: 'recover'; readonly worker: WorkerName }
  | { readonly do: 'cancel'; readonly target: Target; readonly force: boolean }
  | { readonly do: 'redrive'; readonly target: Target }
  | {
      readonly do: 'reschedule'
      readonly target: Target
      readonly delay: number | null
      readonly priority: number | null
    }
  | { readonly do: 'pause' | 'resume'; readonly queue: string }
  | { readonly do: 'housekeep' }
  | { readonly do: 'clean up'; readonly olderThan: number }
  | { readonly do: 'wait'; readonly ms: number }

/** One job, or all of a kind. */
export type Target = { readonly id: string } | { readonly kind: KindName }

export type WorkerName = 'ada' | 'bob' | 'cyd'

/**
 * A generated action. It refers to jobs and runs by index, because they are known only when it is
 * executed.
 */
export type ActionSpec =
  | SingleSpec
  | { readonly do: 'together'; readonly actionSpecs: readonly SingleSpec[] }

type SingleSpec =
  | { readonly do: 'enqueue'; readonly newJob: Omit<NewJob, 'id'> }
  | { readonly do: 'repeat'; readonly nth: number }
  | {
      readonly do: 'settle'
      readonly nth: number
      readonly runEnd: RunEnd
      readonly follow: boolean
    }
  | { readonly do: 'settle late'; readonly nth: number; readonly runEnd: RunEnd }
  | { readonly do: 'checkpoint'; readonly nth: number; readonly carry: number }
  | {
      readonly do: 'cancel' | 'redrive' | 'reschedule'
      readonly nth: number
      readonly all: boolean
      readonly force: boolean
      readonly delay: number | null
      readonly priority: number | null
    }
  | Exclude<
      Action,
      { readonly do: 'enqueue' | 'settle' | 'checkpoint' | 'cancel' | 'redrive' | 'reschedule' }
    >

export const QUEUES: readonly string[] = ['one', 'two']

const nth = fc.nat(1_000)
const worker = fc.constantFrom<WorkerName>('ada', 'bob', 'cyd')
const queue = fc.constantFrom(...QUEUES)
const priority = fc.constantFrom(2, 5, 8)
const delay = fc.constantFrom(null, 0, 15_000, 70_000)

const newJob: fc.Arbitrary<Omit<NewJob, 'id'>> = fc.record({
  kind: fc.constantFrom<KindName>(
    'plain',
    'folds',
    'folds',
    'live',
    'rerun',
    'rerun',
    'throttled',
    'debounced',
  ),
  key: fc.constantFrom('a', 'b'),
  v: fc.nat(3),
  queue,
  priority,
  leaseMs: fc.constantFrom(10_000, 30_000),
  delay: fc.constantFrom(null, null, null, 15_000),
  expires: fc.constantFrom(null, null, null, null, 5_000, 40_000),
})

const runEnd: fc.Arbitrary<RunEnd> = fc.record({
  how: fc.constantFrom('complete', 'pause', 'retry', 'retry', 'give-up', 'undecodable', 'release'),
  ms: fc.constantFrom(null, 1_000, 25_000),
  carry: fc.option(fc.integer({ min: 1, max: 9 })),
})

const change = fc.record({
  do: fc.constantFrom('cancel', 'redrive', 'reschedule'),
  nth,
  all: fc.constantFrom(false, false, false, true),
  force: fc.constantFrom(false, false, true),
  delay,
  priority: fc.option(priority),
})

const enqueue = fc.record({ do: fc.constant('enqueue'), newJob })
const claim = fc.record({ do: fc.constant('claim'), worker, once: fc.constant(false) })
const settle = fc.record({
  do: fc.constant('settle'),
  nth,
  runEnd,
  follow: fc.constantFrom(false, false, false, true),
})

// Any two of these may run concurrently, and behave as if one came after the other. That is not
// true of actions that skip locked rows (recovery, renewal), or of filters, which are processed in
// batches.
const concurrent = fc.oneof(
  enqueue,
  claim.map((each) => ({ ...each, once: true })),
  settle,
  change.map((each) => ({ ...each, all: false })),
)
const together = fc.record({
  do: fc.constant('together'),
  actionSpecs: fc.tuple(concurrent, concurrent),
})

/** Weighted so that most jobs make progress. */
export const actionSpecs: fc.Arbitrary<ActionSpec> = fc.oneof(
  { weight: 14, arbitrary: together },
  { weight: 10, arbitrary: enqueue },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('repeat'), nth }) },
  { weight: 8, arbitrary: claim },
  { weight: 16, arbitrary: settle },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('settle late'), nth, runEnd }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('checkpoint'),
      nth,
      carry: fc.integer({ min: 11, max: 19 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constantFrom('renew', 'crash'), worker }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('recover'), worker }) },
  { weight: 5, arbitrary: change },
  { weight: 1, arbitrary: fc.record({ do: fc.constantFrom('pause', 'resume', 'resume'), queue }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('housekeep') }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('clean up'),
      olderThan: fc.constantFrom(30_000, 100_000),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('wait'),
      ms: fc.constantFrom(1_000, 8_000, 12_000, 32_000, 65_000, 130_000),
    }),
  },
)

/** Actions on the jobs of one key, which otherwise rarely meet. */
export function actionSpecsOfKey(kind: KindName): fc.Arbitrary<ActionSpec> {
  const ofKey = (spec: SingleSpec): SingleSpec =>
    spec.do === 'enqueue' ? { ...spec, newJob: { ...spec.newJob, kind, key: 'a' } } : spec
  return fc
    .oneof({ weight: 8, arbitrary: actionSpecs }, claim, change)
    .map((spec) =>
      spec.do === 'together' ? { ...spec, actionSpecs: spec.actionSpecs.map(ofKey) } : ofKey(spec),
    )
}
