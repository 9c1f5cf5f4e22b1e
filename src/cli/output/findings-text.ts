import type { Finding } from '../../index.ts'
import { bold, printable } from './output.ts'

/** Two lines for each finding: what is wrong, and its cure. */
export function findingsText(findings: readonly Finding[]): string {
  return findings
    .map(({ level, subject, message, cure }) => {
      const about = subject === null ? '' : `${bold(printable(subject))}: `
      return `${level} ${about}${printable(message)}\n  ${cureText(cure)}`
    })
    .join('\n')
}

// In a command, a name with control characters stands in single quotes, where `\u001b` would be another name. So
// each is written as the shell's `$'\x1b'`.
function cureText(cure: string): string {
  if (!cure.startsWith('npx ')) return printable(cure)
  return cure.replaceAll(/[^ -~]/gu, (character) =>
    printable(character) === character && !'\t\n'.includes(character)
      ? character
      : `'$'${Buffer.from(character)
          .toString('hex')
          .replaceAll(/../g, String.raw`\x$&`)}''`,
  )
}
