import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Config } from '../input/config.ts'
import { checkServer, serverUrl, redactUrl } from '../input/server-url.ts'
import { createEmbeddedApplication, createServerApplication } from './application.ts'
import type { Application } from './application.ts'
import { schemasOf } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'
import { shellQuote } from '../../core/text.ts'

/**
 * The database of a demo: two schemas on a server, or an embedded database in a new directory. An
 * existing directory is rejected. The application opens it with its own library, which would not
 * notice another process that uses it.
 */
export interface DemoDatabase extends AsyncDisposable {
  readonly application: Application
  readonly schemas: DemoSchemas
  /** The URL without its password, or the directory. */
  readonly database: string
  /** The options with which other commands find this database. */
  readonly options: string
  /** The command that removes everything. */
  readonly cleanup: string
  /**
   * Keeps the directory, so that the user can inspect the result. Without this call it is deleted.
   */
  keep(): void
}

export async function openDemoDatabase(config: Config): Promise<DemoDatabase> {
  return config.database === undefined ? openEmbedded(config) : openServer(config, config.database)
}

const DEFAULT_SCHEMA = 'millrace'
const DEFAULT_SERVER_SCHEMA = 'millrace_demo'
const NEEDS_SERVER =
  'expected a server URL: postgres://user@host/name. Without --database the demo creates an embedded database in a new directory.'

async function openEmbedded(config: Config): Promise<DemoDatabase> {
  const schemas = schemasOf(config.schema ?? DEFAULT_SCHEMA, config.prefix ?? '')
  const directory = await mkdtemp(join(tmpdir(), 'millrace-demo-'))
  const application = await createEmbeddedApplication(directory)
  let isKept = false
  return {
    application,
    schemas,
    database: directory,
    options: optionsText(directory, schemas),
    cleanup: `${process.platform === 'win32' ? 'cmd /c rmdir /s /q' : 'rm -r'} ${shellQuote(directory)}`,
    keep() {
      isKept = true
    },
    async [Symbol.asyncDispose]() {
      await application.close()
      if (!isKept) await rm(directory, { recursive: true, force: true })
    },
  }
}

async function openServer(config: Config, database: string): Promise<DemoDatabase> {
  const schemas = schemasOf(config.schema ?? DEFAULT_SERVER_SCHEMA, config.prefix ?? '')
  const shown = redactUrl(serverUrl(database, NEEDS_SERVER))
  const options = optionsText(shown.hasSecrets ? null : database, schemas)
  await checkServer(database)
  const application = await createServerApplication(database)
  return {
    application,
    schemas,
    database: shown.href,
    options,
    cleanup: `npx --no-install millrace demo --remove${options}`,
    keep: () => undefined,
    [Symbol.asyncDispose]: application.close,
  }
}

// A URL with a password is not printed. Other commands find it in DATABASE_URL.
function optionsText(database: string | null, { schema, prefix }: DemoSchemas): string {
  return [
    database === null ? '' : ` --database ${shellQuote(database)}`,
    schema === DEFAULT_SCHEMA ? '' : ` --schema ${shellQuote(schema)}`,
    prefix === '' ? '' : ` --prefix ${shellQuote(prefix)}`,
  ].join('')
}
