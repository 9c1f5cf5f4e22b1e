import { traitsOf } from '../finding-rules.ts'

interface Sortable {
  readonly rule?: string
  readonly subject: string | null
  readonly cause?: { readonly kind: string; readonly message: string }
}

/** A finding, and the later ones with the same `cause`. */
export type FindingGroup<Finding> = readonly [Finding, ...Finding[]]

/**
 * The order in which the dashboard and the command line show findings. Lost workers move ahead of the first wait.
 * Findings with the same `cause` are grouped, and move ahead of the first wait or finding about that kind.
 */
export function causesFirst<Finding extends Sortable>(
  findings: readonly Finding[],
): readonly FindingGroup<Finding>[] {
  const lost = findings.filter((each) => traitsOf(each)?.symptom === 'lost-worker')
  const caused = findings.filter(({ cause }) => cause !== undefined)
  const causesOf = (finding: Finding): readonly Finding[] =>
    traitsOf(finding)?.symptom === 'wait'
      ? [...lost, ...caused]
      : caused.filter(({ cause }) => cause?.kind === finding.subject)
  // A set keeps the first position of each finding.
  const ordered = new Set(findings.flatMap((finding) => [...causesOf(finding), finding]))
  const groups = new Map<unknown, FindingGroup<Finding>>()
  for (const finding of ordered) {
    const key = finding.cause?.message ?? finding
    const group = groups.get(key)
    groups.set(key, group === undefined ? [finding] : [...group, finding])
  }
  return [...groups.values()]
}
