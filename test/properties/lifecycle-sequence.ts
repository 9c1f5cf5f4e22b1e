import type { Action, ActionSpec } from './lifecycle-actions.ts'
import { sweep } from './lifecycle-enqueue.ts'
import type { NewJob } from './lifecycle-enqueue.ts'
import { interleavingsOf } from './lifecycle-interleavings.ts'
import type { Interleaving, Step } from './lifecycle-interleavings.ts'
import { applyAction } from './lifecycle-apply.ts'
import type { LifecycleMill } from './lifecycle-mill.ts'
import { followChoices } from './lifecycle-keys.ts'
import { toActions, createState } from './lifecycle-state.ts'
import type { SequenceState } from './lifecycle-state.ts'
import { readRows, modelSnapshot, snapshotOf } from './lifecycle-tables.ts'
import type { Row } from './lifecycle-tables.ts'

/** Where a sequence begins: 2025-06-15T12:00:00Z. */
const START = Date.UTC(2025, 5, 15, 12)
/** The time between two actions, so that no two share an instant. */
const TICK_MS = 13

export interface Counts {
  sequences: number
  actions: number
  /** Runs that were started. */
  runs: number
  /** By type of action. */
  readonly by: Map<string, number>
}

/**
 * Applies the actions in order to the model and the mill, and after each compares the result and
 * the state of every job, and checks the invariants of the tables. For two concurrent actions, the
 * model must match one of their interleavings. Throws with the script of the actions.
 */
export async function runSequence(
  mill: LifecycleMill,
  generated: readonly ActionSpec[],
  counts: Counts,
): Promise<void> {
  let state = createState(START)
  const script: string[] = []
  await mill.reset(START)
  counts.sequences += 1
  for (const spec of generated) {
    const actions = toActions(state, spec)
    if (actions.length === 0) continue
    state.model.now += TICK_MS
    mill.now = state.model.now
    script.push(...actions.map((action, index) => lineOf(state, action, index)))
    const { next, problems } = await runActions(mill, state, actions).catch((error: unknown) => ({
      next: state,
      problems: [String(error)],
    }))
    if (problems.length > 0) throw new Error(['', ...script, ...problems].join('\n'))
    count(counts, actions, next.runs.started.length - state.runs.started.length)
    state = next
  }
}

function count(counts: Counts, actions: readonly Action[], runs: number): void {
  counts.runs += runs
  counts.actions += actions.length
  const names = actions.length > 1 ? ['two at once'] : actions.map((action) => action.do)
  for (const name of names) counts.by.set(name, (counts.by.get(name) ?? 0) + 1)
}

interface StepResult {
  readonly next: SequenceState
  readonly problems: readonly string[]
}

async function runActions(
  mill: LifecycleMill,
  state: SequenceState,
  actions: readonly Action[],
): Promise<StepResult> {
  const results = await mill.perform(actions)
  const found = await readRows(mill.sql)
  const violations = await mill.violations()
  const isAlone = actions.length === 1
  const pairs = actions.map((action, index) => ({
    action,
    result: results[index] ?? null,
    isAlone,
  }))
  const before = { ...state, newJobs: [...state.newJobs, ...actions.flatMap(newJobsIn)] }
  const disagreed: StepResult[] = []
  for (const interleaving of interleavingsOf(pairs)) {
    const { next, problems } = replay(before, interleaving, found)
    if (problems.length === 0) return { next, problems: violations }
    disagreed.push({ next, problems })
  }
  return { next: state, problems: [...violations, ...disagreed.flatMap(describeProblems)] }
}

/** Replays an interleaving on the model, and compares it with the tables. */
function replay(
  state: SequenceState,
  interleaving: Interleaving,
  rows: readonly Row[],
): StepResult {
  const next = structuredClone(state)
  const mismatches = interleaving.flatMap((step) => applyStep(next, step) ?? [])
  const forbidden = followChoices(next.model, rows)
  const found = snapshotOf(rows, START)
  const expected = modelSnapshot(next.model, START)
  const problems = [
    ...mismatches,
    ...forbidden,
    ...expected.filter((line) => !found.includes(line)).map((line) => `by the model:  ${line}`),
    ...found.filter((line) => !expected.includes(line)).map((line) => `in the tables: ${line}`),
  ]
  return { next, problems }
}

function applyStep({ model, runs }: SequenceState, step: Step): string | null {
  switch (step.step) {
    case 'action':
      return applyAction(model, runs, step.done)
    case 'sweep':
      sweep(model, step.newJob)
      return null
  }
}

function newJobsIn(action: Action): readonly NewJob[] {
  if (action.do === 'enqueue') return [action.newJob]
  return action.do === 'settle' && action.follow !== null ? [action.follow] : []
}

function describeProblems(
  { problems }: StepResult,
  index: number,
  all: readonly StepResult[],
): readonly string[] {
  return all.length === 1 ? problems : [`interleaving ${index + 1} of ${all.length}:`, ...problems]
}

/** A line of the script: when, and what was done with its parts. */
function lineOf({ model }: SequenceState, { do: what, ...parts }: Action, index: number): string {
  const fields = Object.entries(parts).map(([name, value]) => `${name} ${JSON.stringify(value)}`)
  const when = index === 0 ? `+${model.now - START}` : 'at once'
  return `  ${when} ${[what, ...fields].join(' ')}`
}
