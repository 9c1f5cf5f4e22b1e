// Compares a job or a schedule with its kind, and counts the results.
import { recordError } from '../../core/recorded-error.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import type { Definition } from '../define/definition.ts'
import { readInput } from '../define/input.ts'
import { derivedFrom } from '../define/options.ts'
import type { KnownDefaults } from '../define/queue-defaults.ts'
import type { Settings } from '../define/stamped-options.ts'
import type { JobOptionsRow } from './apply-options-statements.ts'
import { CHUNK_SIZE } from './bulk-chunks.ts'
import { isApplied, planOptions } from './options-plan.ts'
import type { OptionsPlan } from './options-plan.ts'

export type Review =
  | {
      /** Only a job can be `running` or `attempted`. */
      readonly status: 'current' | 'outdated' | 'paused' | 'running' | 'attempted'
      readonly plan: OptionsPlan
    }
  | { readonly status: 'unreadable'; readonly message: string }

export interface Reviewer {
  readonly needsInput: boolean
  readonly pageSize: number
  /** Reads the pauses and defaults of queues, if they are stale. */
  refresh(): Promise<void>
  review(row: Pick<JobOptionsRow, 'queue' | 'options' | 'payload'>): Promise<Review>
}

// Inputs can be large, so fewer are in memory at a time.
const INPUT_PAGE_SIZE = 100

export function createReviewer(
  definition: Definition,
  isForced: boolean,
  queues: KnownDefaults & { isPaused(queue: StoredQueue): boolean },
): Reviewer {
  const derived = definition.derived.filter(({ option }) => isApplied(option))
  const needsInput = derived.length > 0

  async function compute(payload: string): Promise<Settings> {
    return derivedFrom({ ...definition, derived }, await readInput(definition, payload))
  }

  return {
    needsInput,
    pageSize: needsInput ? INPUT_PAGE_SIZE : CHUNK_SIZE,
    async refresh() {
      await queues.fresh()
    },
    async review({ queue, options, payload }) {
      let plan: OptionsPlan
      try {
        const computed = payload === null ? {} : await compute(payload)
        plan = planOptions({ queue, options }, computed, { definition, queues, isForced })
      } catch (error) {
        return { status: 'unreadable', message: recordError(error).message }
      }
      if (plan.changes.length === 0) return { plan, status: 'current' }
      const leavesPause = queues.isPaused(queue) && !queues.isPaused(plan.queue)
      return { plan, status: leavesPause ? 'paused' : 'outdated' }
    },
  }
}

type Count = 'outdated' | 'paused' | 'unreadable' | 'keptAtMostOnce' | 'keptChosen'

/** `Key` identifies a job or a schedule. */
interface Report<Key> extends Record<Count, number> {
  readonly changes: Record<string, number>
  readonly errors: (Key & { readonly message: string })[]
}

export const MAX_ERRORS = 10

export function emptyReport<Key>(): Report<Key> {
  return {
    outdated: 0,
    changes: {},
    paused: 0,
    unreadable: 0,
    errors: [],
    keptAtMostOnce: 0,
    keptChosen: 0,
  }
}

export function addToReport<Key>(report: Report<Key>, review: Review, key: Key): void {
  if (review.status === 'unreadable') {
    report.unreadable += 1
    if (report.errors.length < MAX_ERRORS) report.errors.push({ ...key, message: review.message })
    return
  }
  const { changes, keepsAtMostOnce, keepsChosen } = review.plan
  if (keepsAtMostOnce) report.keptAtMostOnce += 1
  if (keepsChosen) report.keptChosen += 1
  if (review.status === 'paused') report.paused += 1
  if (review.status !== 'outdated') return
  report.outdated += 1
  for (const option of changes) report.changes[option] = (report.changes[option] ?? 0) + 1
}
