import type { Command } from 'commander'
import { checkPartitionCount } from '../../fleet/partitions.ts'
import { migrations } from '../../index.ts'
import type { Database, Migrations, MigrationStatus, UpOptions } from '../../index.ts'
import { requireDatabase, requireExistingDatabase } from '../input/config.ts'
import type { Config } from '../input/config.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { problemLines, upText } from '../output/migration-text.ts'
import { oneLine, table } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { runCommand } from '../run-command.ts'
import type { Invocation } from '../run-command.ts'
import { addLabelCommand } from './label.ts'
import { addMigrateCopyCommand } from './migrate-copy.ts'

export function addMigrateCommands(program: Command): void {
  const group = program.command('migrate').description('create, update and check the tables')
  group
    .command('up')
    .description('create or update the tables; idempotent, and safe to run concurrently')
    .option('--late', 'also apply migrations that are older than the newest applied one')
    .option(
      '--distribute',
      'let Citus place and move the tables; experimental, and cannot be undone',
    )
    .action((options: UpOptions, command: Command) =>
      runCommand(
        command,
        withTables(requireDatabase, (tables, output, config) =>
          up(tables, { config, output }, options),
        ),
        ({ migrateFleet }, invocation) => migrateFleet(invocation, options),
      ),
    )
  group
    .command('status')
    .description('show the version, all migrations and every problem; exits with 1 if there is one')
    .option('--check', 'print only problems')
    .action((options: { check?: boolean }, command: Command) =>
      runCommand(
        command,
        withTables(requireExistingDatabase, (tables, output) => status(tables, output, options)),
        ({ fleetStatus }, invocation) => fleetStatus(invocation, options.check === true),
      ),
    )
  group
    .command('export')
    .description('write the migrations as SQL files for another tool; needs no database')
    .requiredOption('--to <directory>', 'the directory; created if it is missing')
    .action((options: { to: string }, command: Command) =>
      runCommand(
        command,
        withTables(anyDatabase, (tables, output) => exportTo(tables, output, options.to)),
      ),
    )
  group
    .command('grants')
    .description('grant the application role the privileges it needs')
    .requiredOption('--role <name>', 'the role of the application')
    .option('--dry-run', 'only print the SQL; needs no database')
    .action((options: GrantsOptions, command: Command) =>
      runCommand(
        command,
        withTables(options.dryRun === true ? anyDatabase : requireDatabase, (tables, output) =>
          grants(tables, output, options),
        ),
        options.dryRun === true
          ? undefined
          : ({ grantFleet }, invocation) => grantFleet(invocation, options.role),
      ),
    )
  addLabelCommand(group)
  addMigrateCopyCommand(group)
}

interface GrantsOptions {
  readonly role: string
  readonly dryRun?: boolean
}

function withTables(
  databaseOf: (config: Config) => Database,
  work: (tables: Migrations, output: Output, config: Config) => Promise<ExitCode | void>,
): (invocation: Invocation) => Promise<ExitCode | void> {
  return async ({ config, output }) => {
    const { schema, prefix } = config
    await using tables = migrations(databaseOf(config), { schema, prefix })
    return await work(tables, output, config)
  }
}

// These commands open no database, so any valid name will do.
function anyDatabase({ database }: Config): string {
  return database ?? 'memory:'
}

async function up(
  tables: Migrations,
  { config: { member }, output }: Invocation,
  { late, distribute }: UpOptions,
): Promise<void> {
  if (member !== undefined) await checkPartitionCount(member)
  const result = await tables.up({
    late,
    distribute,
    partitions: member?.partitions?.length,
    onWait: ({ message }) => output.info(message),
  })
  output.document(result, () => upText(result))
}

async function status(
  tables: Migrations,
  output: Output,
  options: { readonly check?: boolean },
): Promise<ExitCode> {
  const found = await tables.status()
  const isReady = found.problems.length === 0
  const text = (): string =>
    [...(options.check === true ? [] : [overview(found)]), ...problemLines(found)].join('\n')
  if (output.isJson || !isReady || options.check !== true) output.document(found, text)
  return isReady ? EXIT_OK : EXIT_NEGATIVE
}

function overview({
  schema,
  prefix,
  version,
  environments,
  needed,
  migrations: states,
  problems,
}: MigrationStatus): string {
  const namespace =
    prefix === '' ? `schema "${schema}"` : `schema "${schema}" with prefix "${prefix}"`
  const rows = states.map(({ name, state, appliedAt, release }) => [
    name,
    state,
    appliedAt,
    release,
  ])
  return [
    `${oneLine(namespace)} is at version ${version}, this release needs ${needed}`,
    ...(environments.length === 0
      ? []
      : [`its data belongs to ${oneLine(environments.join(' and '))}`]),
    '',
    table(['migration', 'state', 'applied at', 'by release'], rows),
    ...(problems.length === 0 ? [] : ['']),
  ].join('\n')
}

async function exportTo(tables: Migrations, output: Output, directory: string): Promise<void> {
  const files = await tables.export(directory)
  output.document({ files }, () => files.map(oneLine).join('\n'))
}

async function grants(
  tables: Migrations,
  output: Output,
  { role, dryRun }: GrantsOptions,
): Promise<void> {
  const statements = await tables.grants(role, { dryRun })
  output.document({ statements }, () => statements.map((statement) => `${statement};`).join('\n'))
  // The SQL alone looks like something that is still to be run.
  if (dryRun !== true) output.info(`granted privileges to ${role}: these statements have been run`)
}
