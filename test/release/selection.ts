import { dirname, relative } from 'node:path'
import { builtFile, internalExport, publicExports } from './build-exports.ts'
import type { Sources } from './build-exports.ts'
import {
  contentsOf,
  declaredNames,
  exportedNames,
  importedNames,
  parseModule,
  resolveImport,
  suiteBody,
} from './syntax.ts'
import type { Statement } from './syntax.ts'

export interface Selection {
  /** The test files that have a test to run. */
  readonly files: readonly string[]
  /** Test and support files without the statements that depend on internals. Lines do not move. */
  readonly pruned: Sources
  /** Files that replace `src`. They only re-export the build. */
  readonly shims: Sources
  /** A table of cases counts as one test. */
  readonly leftOut: { readonly files: number; readonly tests: number }
}

interface PrunedModule {
  readonly source: string
  /** The names that depend on internals. */
  readonly internal: ReadonlySet<string>
}

const OTHER_SUITES = /\.long\.test\.ts$|^test\/(citus|dashboard\/browser|libraries)\//
const REPOSITORY_TESTS =
  /^test\/(architecture|bench|differential|docs|examples|package|release|scripts|security\/supply-chain|support|torture)[/.]/
// These inspect or reload the modules of `src`, or test a fixture. Their imports do not show that.
const MODULE_TESTS = /^test\/(copies|core\/(id|manual-clock)|worker\/plain-path)\.test/
const REPOSITORY_PATH = /^(\.\.\/)*((src|docs|examples|bench|scripts)\/|api\.txt$)/
// It names folders of `src` only for its cache key: see `stampTemplate`.
const TEMPLATE = 'test/support/migrated-template.ts'

/**
 * Selects the tests of a release that use only its public API. Many files mix both kinds, so it
 * follows each internal name through imports and declarations, and removes the tests that reach one.
 */
export function selectTests(
  sources: Sources,
  entryPoints: readonly string[],
  filters: readonly string[],
): Selection {
  const publicValues = publicExports(sources, entryPoints)
  const modules = new Map<string, PrunedModule>()
  const shims = new Map<string, string>()

  function addShim(path: string, names: string, built: string): void {
    const line = `export ${names} from '${relative(dirname(path), built)}'\n`
    const shim = shims.get(path) ?? ''
    if (!shim.includes(line)) shims.set(path, shim + line)
  }

  /** Makes an import work without `src`. Returns false if that is not possible. */
  function link(importer: string, specifier: string, name: string): boolean {
    const path = resolveImport(importer, specifier)
    if (!specifier.startsWith('.') || entryPoints.includes(path)) return true
    if (path.startsWith('test/')) {
      if (!sources.has(path)) return true
      const { internal } = prune(path)
      return name === '*' ? internal.size === 0 : !internal.has(name)
    }
    if (!path.startsWith('src/')) return false
    const built = publicValues.get(`${path}#${name}`) ?? internalExport(name, importer)
    if (built !== undefined) addShim(path, `{ ${built.name} as ${name} }`, built.file)
    return built !== undefined
  }

  function prune(path: string): PrunedModule {
    const cached = modules.get(path)
    if (cached !== undefined) return cached
    const source = sources.get(path) ?? ''
    const internal = new Set<string>()
    const removed: Statement[] = []
    const body: Statement[] = []
    for (const statement of parseModule(path, source)) {
      const isImport = statement.type === 'ImportDeclaration'
      if ((!isImport && statement.type !== 'ExportNamedDeclaration') || statement.source === null) {
        body.push(statement)
        continue
      }
      const specifier = statement.source.value
      const names = isImport ? importedNames(statement) : exportedNames(statement)
      const missing = names.filter(({ from }) => !link(path, specifier, from))
      for (const { as } of missing) internal.add(as)
      // A partly used import can stay, because Vite does not check the names.
      if (missing.length > 0 && missing.length === names.length) removed.push(statement)
    }
    const isInternalPath = (text: string) =>
      path !== TEMPLATE &&
      REPOSITORY_PATH.test(text) &&
      !entryPoints.includes(resolveImport(path, text))
    removed.push(...findDependents(body, internal, isInternalPath))
    const module = { source: removed.reduce(blank, source), internal }
    modules.set(path, module)
    return module
  }

  for (const path of entryPoints) addShim(path, '*', builtFile(path))
  // The global setup imports it dynamically.
  if (sources.has(TEMPLATE)) prune(TEMPLATE)

  const matching = [...sources.keys()]
    .filter((path) => path.endsWith('.test.ts') && !OTHER_SUITES.test(path))
    .filter((path) => filters.length === 0 || filters.some((filter) => path.includes(filter)))
  const files = matching
    .filter((path) => !REPOSITORY_TESTS.test(path) && !MODULE_TESTS.test(path))
    .filter((path) => countTests(parseModule(path, prune(path).source)) > 0)
  const unused = filters.find((filter) => !files.some((path) => path.includes(filter)))
  if (unused !== undefined)
    throw new Error(`"${unused}" matches no file of the release with a test of the public API`)
  if (files.length === 0) throw new Error('the release has no test of the public API')

  const pruned = new Map([...modules].map(([path, { source }]) => [path, source]))
  const tests = countTestsIn(matching, sources) - countTestsIn(files, pruned)
  return { files, pruned, shims, leftOut: { files: matching.length - files.length, tests } }
}

/** The statements that depend on an internal name or path. Adds what they declare to `internal`. */
function findDependents(
  body: readonly Statement[],
  internal: Set<string>,
  isInternalPath: (text: string) => boolean,
): readonly Statement[] {
  const dependents = body.filter((statement) => {
    if (suiteBody(statement) !== undefined) return false
    const { variables, strings } = contentsOf(statement)
    return variables.some((name) => internal.has(name)) || strings.some(isInternalPath)
  })
  // Everything in a block may rely on its hooks and other effects.
  const hasEffect = dependents.some(
    (each) => declaredNames(each).length === 0 && countTests([each]) === 0,
  )
  const known = internal.size
  for (const name of (hasEffect ? body : dependents).flatMap(declaredNames)) internal.add(name)
  if (hasEffect) return body
  if (internal.size > known) return findDependents(body, internal, isInternalPath)

  const nested = body.flatMap((statement) => {
    const suite = suiteBody(statement)
    if (suite === undefined) return []
    const removed = findDependents(suite, new Set(internal), isInternalPath)
    // Vitest rejects an empty suite.
    return removed.length > 0 && countTests(removed) === countTests(suite) ? [statement] : removed
  })
  return [...dependents, ...nested]
}

function blank(source: string, { start, end }: Statement): string {
  const spaces = source.slice(start, end).replaceAll(/[^\n]/g, ' ')
  return source.slice(0, start) + spaces + source.slice(end)
}

function countTests(statements: readonly Statement[]): number {
  return statements.reduce((sum, statement) => sum + contentsOf(statement).tests, 0)
}

function countTestsIn(paths: readonly string[], sources: Sources): number {
  return paths.reduce(
    (sum, path) => sum + countTests(parseModule(path, sources.get(path) ?? '')),
    0,
  )
}
