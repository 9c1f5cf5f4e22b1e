/**
 * The finding codes that `mill.health.attention()` reports, in the order of its results. A
 * finding's `rule` is more specific.
 */
export type AttentionCode =
  | 'no-worker'
  | 'waits-too-long'
  | 'runs-fail'
  | 'schedule-late'
  | 'keys-halted'
  | 'workers-full'
  | 'pause-forgotten'
  | 'consumer-stopped'
  | 'runs-lost'

/** A state of jobs, or `failed` for the failed runs of the last hour. */
export type ReportedJobs = 'failed' | 'retrying' | 'running' | 'suspended' | 'dead'

type Traits = {
  readonly code: AttentionCode
  /** Set if the rule reports only a symptom: jobs wait, a run takes long, or workers were lost. Other checks may know the cause. */
  readonly symptom?: 'wait' | 'long-run' | 'lost-worker'
  /** The dashboard's icon. Default: a warning sign. */
  readonly glyph?: 'running' | 'retrying' | 'scheduled' | 'paused' | 'dead'
} & Subject

/**
 * `subject` is what `Finding.subject` names, and its label in the metrics. `label` is the status that the dashboard gives
 * a queue with such a finding. A kind may be in several queues, so only those that have its `jobs` get the label.
 */
type Subject =
  | { readonly subject: 'queue'; readonly label: string; readonly jobs?: never }
  | {
      readonly subject: 'kind' | 'schedule' | 'outbox'
      readonly label: string
      readonly jobs: readonly ReportedJobs[]
    }
  | {
      readonly subject: 'schedule' | 'stream' | 'lock' | 'database'
      readonly label?: never
      readonly jobs?: never
    }

/** The rules that `health/attention` applies, in the order of the findings. The codes are a closed set. */
// oxfmt-ignore
export const RULES = {
  'no-worker': { code: 'no-worker', subject: 'queue', label: 'No worker' },
  'schedule-unserved': { code: 'no-worker', subject: 'schedule' },
  'login-refused': { code: 'waits-too-long', subject: 'database' },
  'waits-too-long': { code: 'waits-too-long', subject: 'queue', symptom: 'wait', label: 'Waits too long' },
  'blocked-too-long': { code: 'waits-too-long', subject: 'queue', label: 'Blocked' },
  'always-rate-limited': { code: 'waits-too-long', subject: 'queue', label: 'Rate-limited' },
  'backlog-grows': { code: 'waits-too-long', subject: 'queue', symptom: 'wait', label: 'Backlog grows' },
  'run-too-long': { code: 'waits-too-long', subject: 'kind', symptom: 'long-run', label: 'Long run', jobs: ['running'], glyph: 'running' },
  'workflow-stuck': { code: 'waits-too-long', subject: 'kind', label: 'Workflow stuck', jobs: ['suspended'] },
  'lock-outlives-run': { code: 'waits-too-long', subject: 'lock' },
  'commit-pending': { code: 'waits-too-long', subject: 'database' },
  'coordinator-down': { code: 'runs-fail', subject: 'database' },
  'runs-refused': { code: 'runs-fail', subject: 'kind', label: 'Failing', jobs: ['retrying'] },
  'patch-missing': { code: 'runs-fail', subject: 'kind', label: 'Failing', jobs: ['failed'] },
  'runs-fail': { code: 'runs-fail', subject: 'kind', label: 'Failing', jobs: ['failed'], glyph: 'retrying' },
  'provider-down': { code: 'runs-fail', subject: 'queue', label: 'Provider down' },
  'keeps-failing': { code: 'runs-fail', subject: 'kind', label: 'Failing', jobs: ['failed', 'retrying'] },
  'schedule-failed': { code: 'runs-fail', subject: 'schedule', label: 'Jobs died', jobs: ['dead'], glyph: 'dead' },
  'jobs-died': { code: 'runs-fail', subject: 'kind', label: 'Jobs died', jobs: ['dead'], glyph: 'dead' },
  'error-after-transaction': { code: 'runs-fail', subject: 'kind', label: 'Failing', jobs: [] },
  'schedule-late': { code: 'schedule-late', subject: 'schedule', glyph: 'scheduled' },
  'schedule-blocked': { code: 'schedule-late', subject: 'schedule', symptom: 'long-run', label: 'Long run', jobs: ['running'], glyph: 'scheduled' },
  'schedule-drops-times': { code: 'schedule-late', subject: 'schedule', glyph: 'scheduled' },
  'keys-halted': { code: 'keys-halted', subject: 'outbox', label: 'Keys halted', jobs: ['dead'], glyph: 'paused' },
  'workers-full': { code: 'workers-full', subject: 'queue', symptom: 'wait', label: 'Workers full' },
  'pause-forgotten': { code: 'pause-forgotten', subject: 'queue', label: 'Group stopped', glyph: 'paused' },
  'consumer-stopped': { code: 'consumer-stopped', subject: 'stream' },
  'consumer-behind': { code: 'consumer-stopped', subject: 'stream' },
  'consumer-stuck': { code: 'consumer-stopped', subject: 'stream' },
  'leases-expired': { code: 'runs-lost', subject: 'database', symptom: 'lost-worker' },
  'runs-lost': { code: 'runs-lost', subject: 'database', symptom: 'lost-worker' },
} as const

export type Rule = keyof typeof RULES

/** A finding, or its copy in a response of the dashboard. The checks of the server have no rule. */
interface WithRule {
  readonly rule?: string
}

// The compiler checks the rows here, because `isolatedDeclarations` allows no `satisfies` on an export.
const TRAITS = new Map<string | undefined, Traits>(Object.entries(RULES))

export function traitsOf({ rule }: WithRule): Traits | undefined {
  return TRAITS.get(rule)
}

/** The fields that identify a finding of this rule. */
export function ofRule(rule: Rule): { readonly code: AttentionCode; readonly rule: Rule } {
  return { code: RULES[rule].code, rule }
}

/** `Finding.rule` is a string, so the compiler would not check the name in a plain comparison. */
export function hasRule(finding: WithRule | undefined, ...rules: readonly Rule[]): boolean {
  return rules.some((rule) => rule === finding?.rule)
}

/** Whether anything that blocks runs, such as a lock in the database, could explain the finding. */
export function isAboutSlowRuns(finding: WithRule): boolean {
  const symptom = traitsOf(finding)?.symptom
  return symptom === 'wait' || symptom === 'long-run'
}
