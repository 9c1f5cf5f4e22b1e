import type { Diagnosis, Finding, Suggestion } from '../../index.ts'
import { bold, oneLine } from './output.ts'
import { causesFirst } from '../../core/format/causes-first.ts'
import { cureParts } from '../../core/format/cure-parts.ts'

/** A line for what is wrong, and its cure below it. A cause comes first, with its findings below it. */
export function findingsText(findings: readonly Finding[]): string {
  return causesFirst(findings.filter(({ isEffect }) => !isEffect))
    .map((group) => {
      const [first] = group
      const lines =
        first.cause === undefined
          ? [findingLine(first)]
          : [`${first.level} ${oneLine(first.cause.message)}`, ...group.map(findingLine)]
      return [...lines, ...new Set(group.map(({ cure }) => cureText(cure)))].join('\n  ')
    })
    .join('\n')
}

function findingLine({ level, subject, message, error }: Finding): string {
  const last = error === undefined ? '' : ` Last error: ${oneLine(error)}`
  const about = subject === null ? '' : `${bold(oneLine(subject))}: `
  return `${level} ${about}${oneLine(message)}${last}`
}

function suggestionText({ message, cure }: Suggestion): string {
  return `suggestion: ${oneLine(message)}\n  ${cureText(cure)}`
}

// Each command ends its line, so that it can be copied without the full stop.
function cureText(cure: string): string {
  return cureParts(cure)
    .map(({ text, isCommand }) => (isCommand ? `${commandText(text)}\n  ` : oneLine(text)))
    .join('')
    .trimEnd()
}

// In a command, a name with control characters stands in single quotes, where `\u001b` would be another name. So
// each is written as the shell's `$'\x1b'`.
function commandText(command: string): string {
  return command.replaceAll(/[^ -~]/gu, (character) =>
    oneLine(character) === character
      ? character
      : `'$'${Buffer.from(character)
          .toString('hex')
          .replaceAll(/../g, String.raw`\x$&`)}''`,
  )
}

export function diagnosisText({ findings, suggestions = [], passed, skipped }: Diagnosis): string {
  return [
    ...(findings.length === 0 ? [] : [findingsText(findings)]),
    ...suggestions.map(suggestionText),
    ...passed.map((each) => `ok ${oneLine(each)}`),
    ...skipped.map((each) => `not checked: ${oneLine(each)}`),
  ].join('\n')
}

export function hasErrors({ findings }: Diagnosis): boolean {
  return findings.some(({ level }) => level === 'error')
}
