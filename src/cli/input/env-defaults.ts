import type { Command } from 'commander'
import { type EnvFile, envFileError, readEnvFile } from './env-file.ts'
import { oneLine } from '../output/output.ts'
import { withoutPassword } from '../../core/passwords.ts'

/**
 * Takes options from `./.env` if neither `--database` nor DATABASE_URL is set. Schema, prefix and
 * environment in the file describe its database, so they never apply to another one.
 */
export async function applyEnvFile(program: Command, command: Command): Promise<void> {
  if (program.getOptionValue('database') !== undefined || isDemo(command)) return
  if ((program.getOptionValue('fleet') ?? program.getOptionValue('member')) !== undefined) return
  const file = await fileWithDatabase(command)
  if (file === undefined) return
  const used: string[] = []
  for (const owner of [program, command]) {
    for (const option of owner.options) {
      const name = option.attributeName()
      if (option.envVar === undefined || owner.getOptionValue(name) !== undefined) continue
      if (['database', 'listenUrl'].includes(name) && !needsDatabase(command)) continue
      const value = file.get(option.envVar)
      if (!value) continue
      owner.setOptionValueWithSource(name, value, 'config')
      used.push(`${name} ${withoutPassword(value.trim())}`)
    }
  }
  if (used.length === 0) return
  // Printed even with --json: the user has not specified the database that the command may change.
  const notice = `Using ${used.join(', ')} from .env`
  const isJson = program.getOptionValue('json') === true
  process.stderr.write(`${isJson ? JSON.stringify({ notice }) : oneLine(notice)}\n`)
}

async function fileWithDatabase(command: Command): Promise<EnvFile | undefined> {
  if (needsDatabase(command)) {
    const file = await readEnvFile()
    const database = file.get('DATABASE_URL')?.trim()
    if (database !== '') return database === undefined ? undefined : file
    throw envFileError('DATABASE_URL is empty. Set it to a PostgreSQL URL, or pass --database.')
  }
  try {
    const file = await readEnvFile()
    return file.has('DATABASE_URL') ? file : undefined
  } catch {
    // These commands also run for users who may not read the application's secrets.
    return undefined
  }
}

export function isDemo(command: Command): boolean {
  return command.name() === 'demo' || command.getOptionValue('demo') === true
}

/** False for commands that only write SQL, or name their own database. They take the schema and the prefix. */
function needsDatabase(command: Command): boolean {
  const path = `${command.parent?.name()} ${command.name()}`
  if (path === 'migrate grants') return command.getOptionValue('dryRun') !== true
  if (path === 'migrate copy') return command.getOptionValue('undo') !== true
  return path !== 'migrate export' && path !== 'millrace statements'
}
