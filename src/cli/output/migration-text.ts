import type { Disagreement, Migrated, MigrationStatus, Verification } from '../../index.ts'
import { oneLine } from './output.ts'

export function upText({
  applied,
  restored,
  repaired,
  distributed,
  granted = [],
  advanced = [],
}: Migrated): string {
  const lines = [
    ...(repaired === true
      ? [
          'repaired the functions of the renamed schema; also update your own SQL that uses its old name',
        ]
      : []),
    ...appliedLines(applied),
    ...(distributed === true ? ['distributed the namespace'] : []),
    ...granted.map((role) => `granted privileges on new objects to ${role}`),
    ...advanced.map((name) => `advanced the sequence ${name}`),
  ]
  if (restored !== undefined)
    lines.unshift(
      `restored the history of ${restored} ${restored === 1 ? 'migration' : 'migrations'}`,
    )
  return lines.length === 0 ? 'nothing to do' : lines.map(oneLine).join('\n')
}

/** The first migration creates the tables. The history after it is of no use to a new database. */
function appliedLines(applied: readonly string[]): readonly string[] {
  if (applied[0]?.startsWith('0001-') === true) return ['created the tables']
  return applied.map((name) => `applied ${name}`)
}

export function problemLines({ problems }: MigrationStatus): readonly string[] {
  return problems.map(({ what, command }) => oneLine(`${what}. Run: ${command}`))
}

export function verificationText({ described, disagreements }: Verification): string {
  if (disagreements.length === 0) return `all ${described} statements match the database`
  return [...disagreements.map(line), `problems: ${disagreements.length}`].join('\n')
}

function line({ statement, line: number, column, what, command }: Disagreement): string {
  const position = number === null ? '' : `:${number}:${column}`
  const cure = command === null ? '' : `\n  ${oneLine(command)}`
  return `${statement === null ? '' : `${statement}${position}: `}${oneLine(what)}${cure}`
}
