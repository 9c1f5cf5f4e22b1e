import type { Command } from 'commander'
import { closest } from 'fastest-levenshtein'
import { statements } from '../../index.ts'
import type { StatementText } from '../../index.ts'
import { runCommand } from '../run-command.ts'

export function addStatementsCommand(program: Command): void {
  program
    .command('statements')
    .description('list the SQL statements that Millrace sends, or print one; needs no database')
    .argument('[name]', 'the statement to print')
    .action((name: string | undefined, _options: object, command: Command) =>
      runCommand(command, async ({ config: { schema, prefix }, output }) => {
        const all = statements({ schema, prefix })
        if (name !== undefined) {
          const found = statementNamed(name, all, command)
          output.document(found, () => psqlText(found))
        } else if (output.isJson) for (const each of all) output.record(each)
        else output.text(all.map((each) => each.name).join('\n'))
      }),
    )
}

function statementNamed(
  name: string,
  all: readonly StatementText[],
  command: Command,
): StatementText {
  const found = all.find((each) => each.name === name)
  if (found !== undefined) return found
  const names = all.map((each) => each.name)
  return command.error(
    `error: there is no statement '${name}'. Did you mean ${closest(name, names)}? "millrace statements" lists all names.`,
  )
}

/**
 * psql cannot run a plain statement with `$1`. So a statement with parameters is printed as a
 * `prepare`, and `execute` runs it.
 */
function psqlText({ name, text, parameters }: StatementText): string {
  if (parameters.length === 0) return `${text};`
  const numbered = parameters.map((parameter, index) => `$${index + 1} ${parameter}`)
  return `-- ${numbered.join(', ')}\nprepare ${name} as\n${text};`
}
