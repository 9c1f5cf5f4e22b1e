import { memberOf } from './core/contracts/command-target.ts'
import { checkName } from './core/names.ts'
import { coerceBoolean, rejectTimeAsOptions } from './core/options.ts'
import { createEngine } from './database/connect.ts'
import type { Database } from './database/connect.ts'
import { copyDirectory, undoCopy } from './database/copy/copy-directory.ts'
import type { Copied, CopyDirectoryOptions } from './database/copy/copy-directory.ts'
import type { Engine, Session } from './database/database.ts'
import { replaceLabel, readEnvironments } from './database/environment/environment.ts'
import { grantRole, grantStatements } from './database/migrate/grants.ts'
import { currentTimestamp } from './database/connections/clock-sample.ts'
import { migrateUp, MIGRATION_SESSION } from './database/migrate/migrate.ts'
import type { Migrated } from './database/migrate/migrate.ts'
import { exportMigrations } from './database/migrate/migration-export.ts'
import { migrationStatus } from './database/migrate/migration-status.ts'
import type { MigrationStatus } from './database/migrate/migration-status.ts'
import type { MigrationWait } from './database/migrate/migration-wait.ts'
import { createNamespace } from './database/namespace.ts'
import type { Namespace } from './database/namespace.ts'
import { InvalidOptionError } from './errors.ts'

/** Options for `migrations`. */
export interface MigrationsOptions {
  /** The PostgreSQL schema that contains the tables. Default: `'millrace'`. */
  schema?: string | undefined
  /** The prefix of all table names. Default: none. */
  prefix?: string | undefined
}

/** Options for `Migrations.up`. */
export interface UpOptions {
  /**
   * Also applies missing migrations that are older than the newest applied one. Default: `false`,
   * which throws an error if there are any.
   */
  late?: boolean | undefined
  /**
   * Called every few seconds while a migration waits for a lock, and before it builds an index on a large
   * table. If it throws, `up` stops and rejects with that error.
   */
  onWait?: ((wait: MigrationWait) => void) | undefined
  /**
   * Experimental. Also makes the schema a distributed schema of Citus 13 to 15, which Citus places and moves. This cannot be
   * undone, and the clients of an existing namespace must be stopped. Default: `false`.
   */
  distribute?: boolean | undefined
  /** The count that was passed to `partitions()`. It is stored, and cannot change. */
  partitions?: number | undefined
}

/** The result of `Migrations.label`. */
export interface Labelled {
  readonly environment: string
  /** The other labels that the data had before. Empty if there were none. */
  readonly former: readonly string[]
}

/** Options for `Migrations.label`. */
export interface LabelOptions {
  /** Returns the labels that would be replaced, without changing anything. Default: `false`. */
  dryRun?: boolean | undefined
}

/** Options for `Migrations.grants`. */
export interface GrantOptions {
  /** Returns the statements without running them. Default: `false`. */
  dryRun?: boolean | undefined
}

/**
 * Creates, updates and checks the tables of Millrace, as the command `millrace migrate` does.
 * `migrations()` returns it, and it connects when you first use it. Call `close` at the end, or
 * declare it with `await using`.
 */
export interface Migrations extends AsyncDisposable {
  /**
   * Applies missing migrations, each in its own transaction. If another process is migrating, the
   * call waits for it. Throws `MigrationError` if a migration fails, in which case neither it nor
   * any later one is applied. Throws `NotMigratedError` if the history of migrations does not match
   * this release. An empty schema gets all migrations in one transaction.
   *
   * While a worker older than the previous release is live, it throws `MigrationError` and changes nothing.
   *
   * Roles that were passed to `grants` get the same privileges on new objects. Sequences that are
   * behind their tables are advanced, and a lost history and a renamed schema are repaired.
   */
  up(options?: UpOptions): Promise<Migrated>
  /** Returns the version, and every problem with the command that fixes it. Changes nothing. */
  status(): Promise<MigrationStatus>
  /**
   * Writes the migrations as SQL files, for another tool, and returns their paths. Needs no database.
   */
  export(directory: string): Promise<readonly string[]>
  /**
   * Grants a role the privileges that an application needs, and returns the statements. Throws
   * `InvalidNameError` if there is no such role, and `NotMigratedError` if some objects have
   * another owner, so that their privileges cannot be granted.
   */
  grants(role: string, options?: GrantOptions): Promise<readonly string[]>
  /**
   * Labels the data with an environment, and replaces an earlier label. Use it for a copy of
   * production, so that staging clients can connect to it. They will also run the jobs in the copy.
   * Throws `InvalidNameError`.
   */
  label(environment: string, options?: LabelOptions): Promise<Labelled>
  /**
   * Copies the data of an embedded directory to this server, whose tables must be missing or empty.
   * It copies all rows or none, and marks the directory so that clients refuse to open it. After an
   * interruption, call it again. The application's own tables are not copied. Throws
   * `InvalidOptionError` if the directory is missing or in use, or if the server has data.
   */
  copy(options: CopyDirectoryOptions): Promise<Copied>
  /**
   * Removes the mark of `copy` from this embedded directory, and returns whether it had one. Its jobs
   * can then run again, even those that the server has run.
   */
  undoCopy(): Promise<boolean>
  /** Closes the connection. A second call does nothing. */
  close(): Promise<void>
}

/**
 * Returns an object that creates, updates and checks Millrace's tables in a database. Throws
 * `InvalidNameError` if the schema or the prefix is not valid.
 *
 * @example
 * ```ts
 * import { migrations } from 'millrace'
 *
 * await using tables = migrations({ env: 'DATABASE_URL' }, { schema: 'work' })
 * await tables.up()
 * ```
 */
export function migrations(database: Database, options: MigrationsOptions = {}): Migrations {
  rejectTimeAsOptions('migrations()', options, ['schema', 'prefix'])
  return new DefaultMigrations(
    database,
    createNamespace(options.schema, options.prefix, memberOf(options)),
  )
}

class DefaultMigrations implements Migrations {
  readonly #database: Database
  readonly #namespace: Namespace
  #engine: Promise<Engine> | undefined
  #session: Promise<Session> | undefined

  constructor(database: Database, namespace: Namespace) {
    this.#database = database
    this.#namespace = namespace
  }

  async up(options: UpOptions = {}): Promise<Migrated> {
    rejectTimeAsOptions('up()', options, ['late', 'onWait', 'distribute', 'partitions'])
    const { onWait, partitions } = options
    const distribute = coerceBoolean(options.distribute)
    if (onWait !== undefined && typeof onWait !== 'function')
      throw new InvalidOptionError('onWait', onWait, 'it must be a function.')
    if (
      partitions !== undefined &&
      !(Number.isInteger(partitions) && partitions >= 1 && partitions <= 256)
    )
      throw new InvalidOptionError('partitions', partitions, 'it must be an integer from 1 to 256.')
    const session = await this.#connected()
    const engine = await this.#engine
    const migrated = await migrateUp(session, this.#namespace, {
      connect: engine && (() => engine.connect(MIGRATION_SESSION)),
      late: coerceBoolean(options.late),
      isEmbedded: await this.#isEmbedded(),
      onWait,
      distribute: distribute ? { partitions } : undefined,
    })
    if (partitions !== undefined && !distribute) {
      const { storeCount } = await import('./database/migrate/partition-count.ts')
      await storeCount(session, this.#namespace, partitions)
    }
    return migrated
  }

  async status(): Promise<MigrationStatus> {
    const session = await this.#connected()
    return migrationStatus(session, this.#namespace, { isEmbedded: await this.#isEmbedded() })
  }

  export(directory: string): Promise<readonly string[]> {
    return exportMigrations(directory, this.#namespace)
  }

  async grants(role: string, options: GrantOptions = {}): Promise<readonly string[]> {
    rejectTimeAsOptions('grants()', options, ['dryRun'])
    if (coerceBoolean(options.dryRun)) return grantStatements(this.#namespace, role)
    return grantRole(await this.#connected(), this.#namespace, role)
  }

  async label(environment: string, options: LabelOptions = {}): Promise<Labelled> {
    rejectTimeAsOptions('label()', options, ['dryRun'])
    const dryRun = coerceBoolean(options.dryRun)
    checkName('environment', environment)
    const session = await this.#connected()
    const labels = dryRun ? await readEnvironments(session, this.#namespace) : []
    if (dryRun) return { environment, former: labels.filter((label) => label !== environment) }
    const now = await currentTimestamp(session, this.#namespace)
    return {
      environment,
      former: await replaceLabel(session, this.#namespace, { environment, now }),
    }
  }

  copy(options: CopyDirectoryOptions): Promise<Copied> {
    return copyDirectory(this.#database, this.#namespace, options)
  }

  undoCopy(): Promise<boolean> {
    return undoCopy(this.#database, this.#namespace, () => this.#connected())
  }

  async close(): Promise<void> {
    const session = await this.#session?.catch(() => undefined)
    await session?.close()
    const engine = await this.#engine?.catch(() => undefined)
    await engine?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #isEmbedded(): Promise<boolean> {
    return (await this.#engine)?.driver === 'pglite'
  }

  async #connected(): Promise<Session> {
    const existing = await this.#session?.catch(() => undefined)
    if (existing !== undefined && !existing.isLost) return existing
    this.#engine ??= createEngine(this.#database)
    const engine = await this.#engine
    this.#session = engine.connect(MIGRATION_SESSION)
    return this.#session
  }
}
