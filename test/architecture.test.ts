import { readdirSync, readFileSync } from 'node:fs'
import { join, posix, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { architectureViolations, layerOf, type LayerTable } from './support/architecture.ts'
import { readSource, type SourceFile } from './support/source-file.ts'

/**
 * Imports point downwards only. One row per folder or top-level file: what it may import besides
 * itself and `errors.ts`, which all may import. `cli`, `dashboard` and `metrics` may not import
 * `database`. The linter checks cycles, file lengths and the case of file names.
 */
const DOMAINS = [
  'core',
  'database',
  'journal',
  'jobs',
  'queues',
  'schedules',
  'streams',
  'locks',
  'channels',
  'outbox',
  'worker',
  'telemetry',
  'health',
]
const LAYERS: LayerTable = {
  'errors.ts': { from: ['core'] },
  core: { from: [] },
  database: { from: ['core'] },
  journal: { from: ['core', 'database'] },
  jobs: { from: ['core', 'database', 'journal'] },
  queues: { from: ['core', 'database', 'journal', 'jobs'] },
  schedules: { from: ['core', 'database', 'journal', 'jobs', 'queues'] },
  streams: { from: ['core', 'database', 'journal'] },
  locks: { from: ['core', 'database', 'journal'] },
  channels: { from: ['core', 'database'] },
  outbox: { from: ['core', 'database', 'journal', 'jobs', 'queues'] },
  worker: {
    from: ['core', 'database', 'journal', 'jobs', 'queues', 'schedules', 'locks', 'outbox'],
  },
  telemetry: { from: ['core'] },
  health: {
    from: [
      'core',
      'database',
      'journal',
      'jobs',
      'queues',
      'schedules',
      'locks',
      'streams',
      'locks',
      'outbox',
      'worker',
    ],
  },
  'migrations.ts': { from: ['core', 'database'] },
  'define.ts': { from: ['core', 'jobs', 'streams', 'outbox'] },
  'open-options.ts': { from: ['core', 'database', 'telemetry'] },
  'mill.ts': { from: DOMAINS },
  'producers.ts': { from: DOMAINS },
  'client-start.ts': { from: ['core', 'database', 'queues', 'telemetry', 'open-options.ts'] },
  'client.ts': {
    from: [...DOMAINS, 'client-start.ts', 'producers.ts', 'mill.ts', 'open-options.ts'],
  },
  'open.ts': { from: ['core', 'database', 'client.ts', 'mill.ts', 'open-options.ts'] },
  fleet: { from: [...DOMAINS, 'client.ts', 'mill.ts', 'open-options.ts'] },
  'index.ts': {
    from: [
      ...DOMAINS,
      'fleet',
      'client.ts',
      'mill.ts',
      'migrations.ts',
      'open.ts',
      'open-options.ts',
    ],
  },
  testing: {
    from: [...DOMAINS, 'client.ts', 'mill.ts', 'open-options.ts', 'index.ts'],
  },
  metrics: { from: ['index.ts', 'core'] },
  nestjs: { from: ['index.ts'], typesFrom: ['core'] },
  otel: { from: ['index.ts', 'core'] },
  dashboard: { from: ['index.ts', 'metrics', 'core'] },
  importer: { from: ['core', 'database', 'jobs', 'queues', 'schedules', 'outbox', 'worker'] },
  cli: { from: ['index.ts', 'dashboard', 'metrics', 'importer', 'fleet', 'core'] },
}

test('the source keeps to the layers, and has no misplaced file', () => {
  const files = sourceFiles()
  expect(files.map((file) => file.path)).toContain('database/database.ts')
  expect(architectureViolations(files, LAYERS)).toEqual([])
})

/** Each imports only from those before it. The files directly in `worker` define or assemble a worker. */
const WORKER_FOLDERS = [
  'presence',
  'follow-ups',
  'lease',
  'settle',
  'transaction',
  'steps',
  'output',
  'unreadable',
  'claim',
  'outdated',
  'batch',
  'run',
  'maintenance',
  'control',
  'handles',
  'inspect',
]

const position = (path: string): number =>
  WORKER_FOLDERS.indexOf(/^worker\/(.+?)\//.exec(path)?.[1] ?? '')

test('the folders of the worker import in one direction', () => {
  const files = sourceFiles().filter(({ path }) => /^worker\/.+\//.test(path))
  expect(files.map(({ path }) => path).filter((path) => position(path) < 0)).toEqual([])
  const backwards = files.flatMap(({ path, imports }) =>
    imports
      .map(({ specifier }) => posix.join(path, '..', specifier))
      .filter((target) => position(target) > position(path))
      .map((target) => `${path} → ${target}`),
  )
  // A batch consists of runs, and a run joins its batch.
  expect(backwards.toSorted()).toEqual([
    'worker/batch/batch-call.ts → worker/run/handler/public-types.ts',
    'worker/batch/batch-handler.ts → worker/run/handler/public-types.ts',
    'worker/batch/batches.ts → worker/run/dispatch/waiting-runs.ts',
    'worker/batch/batches.ts → worker/run/execution/active-run.ts',
  ])
})

const OPTION_SEARCHES = [
  /\boptions(?:::\w+|\))* *(?:->|#>|@>|!?~|(?:not )?i?like ['$E])/,
  /\b(?:strpos|substring|left|readable|replace|regexp_\w+)\((?:\S+\.|\$)?options\b/,
  /\.(?:exec|test)\((?:\w+\.)*(?:options|policyText)\)/,
  /(?:(?:row|job)\.options|\bpolicyText)\??\.(?:includes|indexOf|match|replace|slice|endsWith)\(/,
  /\boptions\??\.(?:match|replace|endsWith)\(|\boptions\??\.(?:includes|indexOf)\((?:['`]"|[A-Z])/,
]

const searchesOptions = (text: string) => OPTION_SEARCHES.some((search) => search.test(text))

test('only job-options.ts searches the text of stored options', () => {
  const searching = sourceFiles().filter(({ text }) => searchesOptions(text))
  expect(searching.map(({ path }) => path)).toEqual(['core/job-options.ts'])
})

test.each([
  `j.options::text like '%"cost"%'`,
  `j.options ->> 'cost'`,
  `substring(options::text from '"cost":(.)')`,
  '/"depth":(.)/.exec(options)',
  'row.options?.includes(field)',
  `options.includes('"key"')`,
])('%s counts as a search of stored options', (text) => {
  expect(searchesOptions(text)).toBe(true)
})

const LIBRARIES = new Set(['pg', 'postgres', '@electric-sql/pglite', 'pglite-0.5'])

test('only the database folder and the command line load a database library', () => {
  const loaders = sourceFiles()
    .filter((file) => file.imports.some((entry) => LIBRARIES.has(entry.specifier)))
    .map((file) => layerOf(file.path))
  expect(loaders.filter((layer) => layer !== 'database' && layer !== 'cli')).toEqual([])
})

test.each<readonly [what: string, path: string, text: string, violation: string]>([
  ['an upward import', 'core/a.ts', "import { b } from '../jobs/b.ts'", 'core may not import jobs'],
  ['an upward type', 'core/a.ts', "import type { B } from '../jobs/b.ts'", 'core may not import'],
  ['an upward re-export', 'jobs/a.ts', "export { b } from '../worker/b.ts'\nlet a", 'jobs may not'],
  ['an upward export *', 'jobs/a.ts', "export * from '../client.ts'\nlet a", 'import client.ts'],
  ['a dynamic import', 'jobs/a.ts', "await import('../worker/b.ts')", 'jobs may not import worker'],
  ['an import in a type', 'core/a.ts', "type B = import('../jobs/b.ts').B", 'core may not import'],
  [
    'a detour through ..',
    'jobs/a.ts',
    "import { b } from '../../src/worker/b.ts'",
    'may not import ..',
  ],
  [
    'a value where only types are allowed',
    'nestjs/a.ts',
    "import { b } from '../core/b.ts'",
    'nestjs may not import',
  ],
  [
    'the client in the cli',
    'cli/a.ts',
    "import { b } from '../client.ts'",
    'may not import client',
  ],
  [
    'a sibling domain',
    'streams/a.ts',
    "import { b } from '../locks/b.ts'",
    'streams may not import',
  ],
  ['a folder without a row', 'spare/a.ts', 'let a', 'no row for "spare"'],
  ['a vague folder name', 'jobs/helpers/a.ts', 'let a', '"helpers" is too vague'],
  ['a vague file name', 'jobs/utils.ts', 'let a', '"utils" is too vague'],
  ['a barrel', 'jobs/index.ts', "export { b } from './b.ts'\nexport * from './c.ts'", 're-exports'],
  ['Date.now()', 'jobs/a.ts', 'let a = Date.now()', 'uses Date.now'],
  ['Date.now as a callback', 'jobs/a.ts', 'call(Date.now)', 'uses Date.now'],
  ['new Date()', 'jobs/a.ts', 'let a = new Date()', 'uses new Date()'],
  ['new Date', 'jobs/a.ts', 'let a = new Date', 'uses new Date()'],
  ['Date()', 'jobs/a.ts', 'let a = Date()', 'uses Date()'],
  ['Math.random()', 'jobs/a.ts', 'let a = Math.random()', 'uses Math.random'],
  ['performance.now()', 'jobs/a.ts', 'let a = performance.now()', 'uses performance.now'],
])('a violation is reported: %s', (_what, path, text, violation) => {
  expect(architectureViolations([readSource(path, text)], LAYERS).join('\n')).toContain(violation)
})

test.each<readonly [what: string, path: string, text: string]>([
  ['an import downwards', 'worker/a.ts', "import { b } from '../jobs/b.ts'"],
  ['errors for all', 'core/a.ts', "import { b } from '../errors.ts'"],
  ['a deep file of its own folder', 'database/drivers/a.ts', "import { b } from '../b.ts'"],
  ['a type of core in nestjs', 'nestjs/a.ts', "import { type B, type C } from '../core/b.ts'"],
  ['a public entry point', 'index.ts', "export { b } from './client.ts'"],
  ['a date of a given number', 'jobs/a.ts', 'let a = new Date(5)'],
  ['the clock module', 'core/time/clock.ts', 'let a = Date.now() + performance.now()'],
  [
    'words in strings and comments',
    'core/a.ts',
    '// Date.now()\nlet a = "import \'../jobs/b.ts\'"',
  ],
  ['a package', 'core/a.ts', "import { b } from 'ulid'"],
])('%s is allowed', (_what, path, text) => {
  expect(architectureViolations([readSource(path, text)], LAYERS)).toEqual([])
})

let parsedFiles: readonly SourceFile[] | undefined

function sourceFiles(): readonly SourceFile[] {
  const root = fileURLToPath(new URL('../src/', import.meta.url))
  parsedFiles ??= readdirSync(root, { recursive: true, encoding: 'utf8' })
    .map((path) => path.split(sep).join('/'))
    .filter((path) => path.endsWith('.ts') && !path.startsWith('dashboard/web/'))
    .map((path) => readSource(path, readFileSync(join(root, path), 'utf8')))
  return parsedFiles
}
