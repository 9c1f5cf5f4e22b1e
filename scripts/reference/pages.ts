import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createPgliteEngine } from '../../src/database/drivers/pglite/pglite.ts'
import { startPglite } from '../../src/database/drivers/pglite/start-pglite.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { clockChangesPage } from './clock-changes-page.ts'
import { dashboardApiPage } from './dashboard-api-page.ts'
import { errorsPage } from './errors-page.ts'
import type { ErrorSources } from './errors-page.ts'
import { schemaPages } from './schema-page.ts'
import type { RunQuery } from './schema-page.ts'
import { schemaSql } from './schema-sql.ts'
import { supportPage } from './support-page.ts'
import { warningsPage } from './warnings-page.ts'

export const docsFolder: string = fileURLToPath(new URL('../../docs/', import.meta.url))
const sourceFolder = fileURLToPath(new URL('../../src/', import.meta.url))

/** The generated pages, by their path in `docs`. */
export async function referencePages(): Promise<ReadonlyMap<string, string>> {
  return new Map([
    ['reference/errors.md', errorsPage(exportedErrors())],
    ...(await schemaFiles()),
    ['reference/clock-changes.md', clockChangesPage()],
    ['reference/warnings.md', warningsPage()],
    ['reference/support.md', supportPage()],
    ['reference/dashboard-api.md', dashboardApiPage()],
  ])
}

/** The sources of all exported error classes. Those that handlers throw are separate. */
function exportedErrors(): ErrorSources {
  const files = [...read('index.ts').matchAll(/^export \{[^}]+\} from '(.+errors\.ts)'$/gm)]
  const sources = files.map(([, path = '']) => ({ path, source: read(path) }))
  return {
    errors: sources.filter((each) => !isControl(each)).map(({ source }) => source),
    controls: sources.filter(isControl).map(({ source }) => source),
  }
}

function isControl({ path }: { readonly path: string }): boolean {
  return path.includes('control-')
}

function read(path: string): string {
  return readFileSync(join(sourceFolder, path), 'utf8')
}

async function schemaFiles(): Promise<readonly (readonly [string, string])[]> {
  // In a built clone it starts with the tables, and there is nothing to migrate.
  const { database: instance } = await startPglite({ withTables: true })
  try {
    await using engine = createPgliteEngine({ instance })
    await using session = await engine.connect({ purpose: 'reference', timeoutMs: 60_000 })
    await migrateUp(session, createNamespace())
    const runQuery: RunQuery = async (text) => {
      const { rows } = await instance.query<Readonly<Record<string, unknown>>>(text)
      return rows
    }
    const { stable, internal } = await schemaPages(runQuery)
    return [
      ['reference/schema.md', stable],
      ['contributing/internal-schema.md', internal],
      ['reference/schema.sql', await schemaSql(runQuery)],
    ]
  } finally {
    await instance.close()
  }
}
