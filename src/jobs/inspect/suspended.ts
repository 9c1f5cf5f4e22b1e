import { STEP_LABELS } from '../../core/format/step-labels.ts'
import type { ExplainRow } from './explain-statements.ts'
import { dateOrNull, documentOf } from './records.ts'
import type { JobStep } from './steps.ts'

/** What a suspended workflow is waiting for: the end of a sleep, a signal or a child. */
export interface SuspendedReason {
  /** The latest 20 steps that are open, in order. The loser of a `Promise.race` is among them. */
  readonly steps: readonly Pick<JobStep, 'name' | 'type' | 'until' | 'signals'>[]
  /** How many steps are open. */
  readonly open: number
  /**
   * The latest time at which it continues. Null if only a signal or the end of a child can wake it.
   */
  readonly dueAt: Date | null
}

type StoredStep = Pick<JobStep, 'name' | 'type'> & {
  readonly until: number | null
  readonly accepts: readonly string[] | null
}

export function suspendedReason({ open_steps, open_count, due_at }: ExplainRow): SuspendedReason {
  const steps = documentOf<readonly StoredStep[]>(open_steps ?? '[]')
  return {
    steps: steps.map(({ accepts, ...step }) => ({
      ...step,
      until: dateOrNull(step.until),
      ...(accepts !== null && { signals: accepts }),
    })),
    open: open_count,
    dueAt: Number.isFinite(due_at) ? dateOrNull(due_at) : null,
  }
}

const MAX_NAMED_STEPS = 3

/** The reason as it follows "because". */
export function suspendedText({ steps, open }: SuspendedReason): string {
  if (open === 0) return 'it is suspended'
  const named = steps.slice(-MAX_NAMED_STEPS).map(({ name, type, until, signals = [name] }) => {
    const end = until === null ? '' : ` until ${until.toISOString()}`
    return `${STEP_LABELS[type]} "${signals.join('" or "')}"${end}`
  })
  const more = open > named.length ? ` and ${open - named.length} more` : ''
  return `it waits for ${named.join(', ')}${more}`
}
