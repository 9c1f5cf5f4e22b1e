import { summaryText } from '../processes/summary.ts'
import type { EarlierVersion } from './earlier-version.ts'
import type { RolloutReport } from './rollout.ts'
import type { UnderLoadReport } from './under-load.ts'

/** No warnings, deadlocks or violations. */
export function isClean({ warnings, deadlocks, violations }: UnderLoadReport): boolean {
  return warnings.length === 0 && deadlocks === 0 && violations.length === 0
}

/** The report as text. */
export function formatUnderLoad(
  { newest, commit }: EarlierVersion,
  report: UnderLoadReport,
): string {
  const { killedInside, concurrentResults, endedMeanwhile, endedSideBySide, warnings, deadlocks } =
    report
  return [
    `from version    ${newest}, commit ${commit.slice(0, 12)}`,
    `killed inside   the steps ${killedInside.join(', ')}`,
    ...concurrentResults.map((end) => `then at once    ${end.replaceAll('\n', ', ')}`),
    `ended meanwhile ${endedMeanwhile} jobs, while the steps ran`,
    `side by side    ${endedSideBySide.earlier} jobs ended by the earlier version, ${endedSideBySide.newer} by the newer`,
    `deadlocks       ${deadlocks}`,
    `logged          ${warnings.length} warnings and errors of workers and producers`,
    ...warnings.slice(0, MAX_SHOWN).map((line) => `  ${line}`),
    summaryText(report.evidence, report.violations),
  ].join('\n')
}

export function rolloutText(workload: string, { outcomes, violations }: RolloutReport): string {
  const runs = Object.entries(outcomes).map(([outcome, count]) => `${count} ${outcome}`)
  return [
    `workload        ${workload}`,
    `runs            ${runs.join(', ')}`,
    `violations      ${violations.length}`,
    ...violations.slice(0, MAX_SHOWN).map((line) => `  ${line}`),
  ].join('\n')
}

const MAX_SHOWN = 20
