import { existsSync } from 'node:fs'
import { win32 } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Option } from 'commander'
import type { Command } from 'commander'
import { commandTarget } from '../../core/contracts/command-target.ts'
import { shellQuote } from '../../core/text.ts'
import { mayHavePassword, withoutPassword } from '../../core/passwords.ts'
import { InvalidOptionError, NotMigratedError } from '../../errors.ts'
import type { MemberList, ResolvedMember } from '../../fleet/members.ts'
import type { Database, FleetOptions, OpenOptions } from '../../index.ts'
import type { Output } from '../output/output.ts'

/** The options that every command has. */
export interface Config {
  /** Undefined if no option, variable or `.env` file names it. */
  readonly database: string | undefined
  readonly listenUrl?: OpenOptions['listenUrl']
  readonly schema: string | undefined
  readonly prefix: string | undefined
  readonly isJson: boolean
  readonly fleet?: FleetModule
  /** The member that `--member` selects. Its database replaces `database`. */
  readonly member?: ResolvedMember
}

/** The module that `--fleet` names. */
export interface FleetModule extends MemberList {
  readonly path: string
  readonly options: FleetOptions
}

export interface FleetInvocation {
  readonly config: Config
  readonly fleet: FleetModule
  readonly output: Output
}

/** Adds the options of every command. They may come before or after the command. */
export function addGlobalOptions(program: Command): void {
  program
    .addOption(
      new Option(
        '-d, --database <url>',
        'a PostgreSQL URL, or the directory of an embedded database: ./data; also read from ./.env',
      ).env('DATABASE_URL'),
    )
    .addOption(
      new Option(
        '--listen-url <url>',
        'a direct URL for notifications, if --database is a pooler',
      ).env('MILLRACE_LISTEN_URL'),
    )
    .addOption(
      new Option('-s, --schema <name>', 'the schema of the tables (default: millrace)').env(
        'MILLRACE_SCHEMA',
      ),
    )
    .addOption(
      new Option('-p, --prefix <text>', 'the prefix of the table names').env('MILLRACE_PREFIX'),
    )
    .option(
      '--fleet <module>',
      'a module that exports the options of openFleet; replaces --database and --schema',
    )
    .option('--member <name>', 'only this member of the fleet', singleMember)
    .option('--json', 'print JSON: one document, or a line for each record')
}

function singleMember(name: string, previous: string | undefined): string {
  if (previous === undefined) return name
  throw new InvalidOptionError(
    '--member',
    name,
    'it takes one name. Run the command once for each member.',
  )
}

export function memberConfig(
  config: Pick<Config, 'isJson' | 'fleet'>,
  member: ResolvedMember,
): Config {
  const { schema, prefix, listenUrl } = member
  return { ...config, database: undefined, schema, prefix, listenUrl, member }
}

/** The options of the fleet that apply to every command. Its logger, for example, could write into the output. */
export function clientOptions({ fleet }: Config): Omit<FleetOptions, 'members'> {
  if (fleet === undefined) return {}
  const { environment, startCheck, prepare, connections, maxPayload, wake } = fleet.options
  return { environment, startCheck, prepare, connections, maxPayload, wake }
}

/** Reads the options. `DATABASE_URL=` sets an empty string, which means none. */
export function configOf(command: Command): Config {
  const { database, listenUrl, schema, prefix, json } = command.optsWithGlobals<{
    database?: string
    listenUrl?: string
    schema?: string
    prefix?: string
    json?: boolean
  }>()
  return {
    database: database?.trim() || undefined,
    listenUrl: listenUrl?.trim() || undefined,
    schema: schema || undefined,
    prefix: prefix || undefined,
    isJson: json === true,
  }
}

/**
 * Returns the database, for commands that need one. Throws `InvalidOptionError` if none is specified:
 * there is no default.
 */
export function requireDatabase({ database, member }: Config): Database {
  if (member !== undefined) return member.database
  if (database !== undefined) return database
  throw new InvalidOptionError(
    '--database',
    database,
    'no database is specified. Pass --database postgres://user@host/name, or set DATABASE_URL in the environment or in ./.env. An empty option or variable does not fall back to the file. For an embedded database pass a directory: --database ./millrace-data',
  )
}

/**
 * The same for commands that only read. An embedded database must exist, because opening it would
 * create it.
 */
export function requireExistingDatabase(config: Config): Database {
  const database = requireDatabase(config)
  if (typeof database !== 'string') return database
  const directory = directoryOf(database)
  if (directory === undefined || existsSync(directory)) return database
  if (mayHavePassword(directory)) {
    const rule = 'there is no such directory. A PostgreSQL URL starts with postgres://'
    throw new InvalidOptionError('--database', withoutPassword(database), rule)
  }
  const what = `there is no embedded database at "${database}"`
  const target =
    config.member === undefined
      ? `--database ${shellQuote(database)}`
      : `--fleet ${shellQuote(commandTarget.fleet ?? '')} --member=${shellQuote(config.member.name)}`
  const command = `npx --no-install millrace migrate up ${target}`
  throw new NotMigratedError(config.schema ?? 'millrace', [{ what, command }])
}

// The same rules as in database/connect.ts, which the command line may not import.
function directoryOf(database: string): string | undefined {
  if (database.startsWith('file:///')) return fileURLToPath(database)
  if (database.startsWith('file:')) return database.slice('file:'.length)
  if (/^\.{1,2}\\/.test(database)) return database.replaceAll('\\', '/')
  if (process.platform === 'win32' && win32.isAbsolute(database)) return database
  return /^(\.{1,2})?\//.test(database) ? database : undefined
}
