import type * as internals from '../../scripts/internals.ts'
import { exportedNames, parseModule, resolveImport } from './syntax.ts'

/** The text of each TypeScript file of a release, by its path in the repository. */
export type Sources = ReadonlyMap<string, string>

/** An export of a file in `dist`. */
export interface BuildExport {
  readonly file: string
  readonly name: string
}

/** Maps a name in the release to its name in `dist/internals.js`. */
type InternalNames = Readonly<Record<string, keyof typeof internals>>

// Tests use these to prepare rows and to observe a client.
const FIXTURES: InternalNames = {
  createId: 'createId',
  createManualClock: 'manualClock',
  instantText: 'instantText',
  jobChannel: 'jobChannel',
  noticeChannel: 'noticeChannel',
  quoted: 'quoted',
  runChannel: 'runChannel',
  statementChannel: 'statementChannel',
}

// Support files need these, mainly because `open` accepts no clock. A test that imports one itself
// tests an internal. If a signature changes, export an adapter from `scripts/internals.ts`.
const SUPPORT: InternalNames = {
  ...FIXTURES,
  acquireSchema: 'unusedSchema',
  connect: 'connect',
  CONNECTION_INFO: 'CONNECTION_INFO',
  createEngine: 'engineFor',
  createFleet: 'createFleet',
  createNamespace: 'namespace',
  definedStatements: 'definedStatements',
  openSettings: 'openSettings',
  RELEASE: 'RELEASE',
  startPglite: 'startPglite',
}

/** The build's export for an internal name, if that file may import it. */
export function internalExport(name: string, importer: string): BuildExport | undefined {
  const exported = (importer.endsWith('.test.ts') ? FIXTURES : SUPPORT)[name]
  return exported === undefined ? undefined : { file: 'dist/internals.js', name: exported }
}

/** The public values by `<file>#<name>`, because tests also import them from the files that define them. */
export function publicExports(
  sources: Sources,
  entryPoints: readonly string[],
): ReadonlyMap<string, BuildExport> {
  const found = new Map<string, BuildExport>()
  for (const entryPoint of entryPoints) {
    for (const statement of parseModule(entryPoint, sources.get(entryPoint) ?? '')) {
      if (statement.type !== 'ExportNamedDeclaration' || statement.source === null) continue
      const path = resolveImport(entryPoint, statement.source.value)
      for (const { from, as } of exportedNames(statement)) {
        found.set(`${path}#${from}`, { file: builtFile(entryPoint), name: as })
      }
    }
  }
  return found
}

export function builtFile(entryPoint: string): string {
  return entryPoint.replace(/^src\/(.+)\.ts$/, 'dist/$1.js')
}
