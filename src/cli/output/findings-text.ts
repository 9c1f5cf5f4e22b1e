import type { Finding } from '../../index.ts'
import { bold, printable } from './output.ts'

/** Two lines for each finding: what is wrong, and its cure. */
export function findingsText(findings: readonly Finding[]): string {
  return findings
    .map(({ level, subject, message, cure }) => {
      const about = subject === null ? '' : `${bold(printable(subject))}: `
      return `${level} ${about}${printable(message)}\n  ${printable(cure)}`
    })
    .join('\n')
}
