import type { Finding } from '../index.ts'
import type { Labels, Metric, Sample } from './text-format.ts'

const MAX_SERIES_PER_RULE = 100

/** The label for the subject of each rule that is not about a queue or a schedule. */
const SUBJECT_LABELS: Partial<Record<string, string>> = {
  'run-too-long': 'kind',
  'workflow-stuck': 'kind',
  'lock-outlives-run': 'lock',
  'runs-fail': 'kind',
  'jobs-died': 'kind',
  'keys-halted': 'outbox',
  'consumer-stopped': 'stream',
  'consumer-behind': 'stream',
}

/** The findings of `health.attention()`, so that alerts need not repeat its rules. */
export function findingsMetric(findings: readonly Finding[]): Metric {
  const byRule = new Map<string | undefined, Map<string | null, Sample>>()
  for (const finding of findings) {
    const { rule, subject } = finding
    const series = byRule.get(rule) ?? new Map<string | null, Sample>()
    byRule.set(rule, series)
    // Findings about the groups of a queue, or the consumers of a stream, have the same subject.
    const before = series.get(subject)?.value ?? 0
    if (before > 0 || series.size < MAX_SERIES_PER_RULE)
      series.set(subject, { labels: labelsOf(finding), value: before + 1 })
  }
  return {
    name: 'millrace_findings',
    type: 'gauge',
    help: 'What needs attention, by rule and subject. Absent while nothing does.',
    samples: [...byRule.values()].flatMap((series) => [...series.values()]),
  }
}

function labelsOf({ code, rule = code, subject, kind = '' }: Finding): Labels {
  if (subject === null) return { rule }
  if (rule.startsWith('schedule-')) return { rule, schedule: subject, kind }
  return { rule, [SUBJECT_LABELS[rule] ?? 'queue']: subject }
}
