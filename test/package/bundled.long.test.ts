import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createPostgresql18Directory } from '../database/drivers/postgresql-18.ts'
import { application, type Application, clusterId, installed, run } from '../support/application.ts'
import { freshDatabase } from '../support/database.ts'

// What a bundler cannot follow is missing where the bundle runs: files that are read, names computed
// at run time, packages that are not installed. The bundles here run in a folder with nothing else in
// it.
let app: Application
let elsewhere: string

beforeAll(() => {
  app = application('flat', ['postgres'])
  elsewhere = mkdtempSync(join(tmpdir(), 'millrace-elsewhere-'))
})
afterAll(() => {
  app[Symbol.dispose]()
  rmSync(elsewhere, { recursive: true })
})

const program = `
  import { defineHandlers, defineJob, open, typed, verify, ClosedError } from 'millrace'

  const double = defineJob('double', { input: typed<number>(), result: typed<number>() })

  export async function runJob(database, url) {
    const mill = await open(database, { migrate: 'auto', logger: false })
    const { id } = await mill.enqueue(double, 21)
    await mill.worker().use(defineHandlers().handle(double, (n) => n * 2)).start()
    const { state, result } = await mill.jobs.wait(id)
    await mill.close()
    const error = await mill.enqueue(double, 1).catch((error) => error)
    const { disagreements } = url ? await verify(url) : { disagreements: [] }
    const isClosed = error instanceof ClosedError
    console.log(JSON.stringify({ state, result, disagreements, isClosed, name: error.name }))
  }
`
const EXPECTED_OUTPUT = {
  state: 'completed',
  result: 42,
  disagreements: [],
  isClosed: true,
  name: 'ClosedError',
}

test.each<readonly [what: string, ...options: string[]]>([
  ['an ES module'],
  ['a CommonJS one', '--format=cjs'],
  ['a small one', '--minify'],
])(
  'a program bundled by esbuild as %s opens, migrates and runs jobs',
  async (_what, ...options) => {
    await using database = await freshDatabase()
    const bundle = bundled('runJob(process.argv[2], process.argv[2])', elsewhere, options)
    expect(JSON.parse(run('node', [bundle, database.url], { cwd: elsewhere }))).toEqual(
      EXPECTED_OUTPUT,
    )
  },
)

test('a transaction in a minified bundle can await the pause of its worker', async () => {
  await using database = await freshDatabase()
  const main = `
    const mill = await open(process.argv[2], { migrate: 'auto', logger: false })
    const worker = mill.worker({ grace: 0 }).handle(double, (n, run) =>
      run.transaction(async () => (await worker.pause(), n * 2)))
    await worker.start()
    const { id } = await mill.enqueue(double, 21)
    console.log((await mill.jobs.wait(id, { timeout: '20s' })).state)
    await mill.close()`
  const bundle = bundled(main, elsewhere, ['--minify'])
  expect(run('node', [bundle, database.url], { cwd: elsewhere })).toBe('completed\n')
})

test('postgres.js is in the bundle of an application that uses it', async () => {
  await using database = await freshDatabase()
  const main = `
    const sql = postgres(process.argv[2])
    runJob(sql, process.argv[2]).then(() => sql.end())`
  const bundle = bundled(`import postgres from 'postgres'\n${main}`, elsewhere)
  expect(JSON.parse(run('node', [bundle, database.url], { cwd: elsewhere }))).toEqual(
    EXPECTED_OUTPUT,
  )
})

test('a bundle finds the embedded database if it is installed, by npm or by pnpm', () => {
  using strict = application('strict')
  const clusterIds = [app, strict].map(({ folder }) => {
    const bundle = bundled('runJob("./data")', folder)
    const printed = run('node', ['--liftoff-only', bundle], { cwd: folder })
    expect(JSON.parse(printed)).toEqual(EXPECTED_OUTPUT)
    return clusterId(join(folder, 'data'))
  })
  // A database created by `initdb` has a unique cluster id. The same id means that both were copied
  // from the package.
  expect(clusterIds[0]).toBe(clusterIds[1])
})

test('a bundle opens a directory of PostgreSQL 18, or says what to install', async () => {
  const original = join(elsewhere, 'postgresql-18')
  await createPostgresql18Directory(original)
  function start(folder: string, cwd = folder): string {
    const data = join(folder, 'earlier-data')
    cpSync(original, data, { recursive: true })
    const main = 'runJob(process.argv[2]).catch((e) => console.log(e.message))'
    const printed = run('node', ['--liftoff-only', bundled(main, folder), data], { cwd })
    expect(readFileSync(join(data, 'PG_VERSION'), 'utf8')).toBe('18\n')
    return printed
  }
  using strict = application('strict', ['@electric-sql/pglite'])
  expect(JSON.parse(start(strict.folder))).toEqual(EXPECTED_OUTPUT)
  expect(JSON.parse(start(app.folder, elsewhere))).toEqual(EXPECTED_OUTPUT)

  // Only the application's PGlite 0.6 is left.
  rmSync(join(strict.folder, 'node_modules', 'millrace'))
  expect(start(strict.folder)).toMatch(/needs PGlite 0\.5.*install millrace next to the bundle/)
  expect(start(elsewhere)).toContain('install millrace next to the bundle')
})

test("a bundle uses the application's own PGlite only for a directory that needs it", () => {
  using strict = application('strict')
  const other = `exports.PGlite = { create() { console.log('other'); process.exit() } }`
  strict.write('node_modules/@electric-sql/pglite/index.js', other)
  const args = ['--liftoff-only', bundled('runJob("./data")', strict.folder)]
  const start = () => run('node', args, { cwd: strict.folder })
  for (const printed of [start(), start()]) expect(JSON.parse(printed)).toEqual(EXPECTED_OUTPUT)
  strict.write('data/PG_VERSION', '17\n')
  expect(start()).toBe('other\n')
  const command = [join(strict.millrace, 'dist/cli/main.js'), 'stats', '--database', './data']
  expect(run('node', command, { cwd: strict.folder })).toBe('other\n')
})

test('a bundle without an installed embedded database says what is missing', async () => {
  const bundle = bundled('runJob("memory:").catch((e) => console.log(e.message))', elsewhere)
  expect(run('node', [bundle], { cwd: elsewhere })).toContain(
    '@electric-sql/pglite is not installed where the program runs',
  )
})

test('kinds from millrace/define can be bundled for a browser', async () => {
  const source = `import { defineJob } from 'millrace/define'\nconsole.log(defineJob('a').name)`
  const bundle = bundled(source, elsewhere, ['--platform=browser'], '')
  expect(run('node', [bundle])).toBe('a\n')
})

let count = 0

/** @returns the path of the bundle; throws if esbuild prints even a warning. */
function bundled(
  main: string,
  folder: string,
  options: readonly string[] = [],
  parts: string = program,
): string {
  count += 1
  const isCommonJs = options.includes('--format=cjs')
  const bundle = join(folder, 'out', `${count}.${isCommonJs ? 'cjs' : 'mjs'}`)
  const args = ['--bundle', '--platform=node', `--outfile=${bundle}`, '--log-level=warning']
  const format = isCommonJs ? [] : ['--format=esm', `--banner:js=${REQUIRE}`]
  const source = app.write(`${count}.ts`, `${parts}\n${main}`)
  const command = join(installed('esbuild'), 'bin', 'esbuild')
  const done = spawnSync(command, [source, ...args, ...format, ...options], { encoding: 'utf8' })
  if (done.stderr !== '') throw new Error(done.stderr)
  return bundle
}

// For node-postgres, which is CommonJS: esbuild's own advice for ES modules with such packages.
const REQUIRE =
  "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);"
