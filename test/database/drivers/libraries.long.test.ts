import { execFile } from 'node:child_process'
import { cpSync, existsSync, readdirSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test, type TestContext } from 'vitest'
import { defineJob, open } from '../../../src/index.ts'
import { snippet } from '../../recipes/snippet.ts'
import { application, installed } from '../../support/application.ts'
import { freshDatabase } from '../../support/database.ts'
import { startScramServer } from '../../support/scram-server.ts'
import { runSql } from '../../support/sql.ts'

// test/libraries is an application with the real libraries. They are too large for the project's own
// `npm ci`, so this test installs them beside the packed Millrace.
const source = fileURLToPath(new URL('../../libraries', import.meta.url))
const app = application('flat', ['@types/node'])
const folder = join(app.folder, 'libraries')
const bun = join(folder, 'node_modules', '@oven', 'bun-linux-x64', 'bin', 'bun')

/** Resolves with the output, or rejects with it. */
function run(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const options = { cwd: folder, env: { ...process.env, ...env }, timeout: 280_000 }
  return new Promise((resolve, reject) => {
    execFile(command, args, options, (error, output) => {
      if (error === null) resolve(output)
      else reject(new Error(`${error.message}\n${output}`))
    })
  })
}

// Prisma would check for updates, and download native engines that these tests do not use.
const PRISMA_ENV = {
  CHECKPOINT_DISABLE: '1',
  PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
  PRISMA_QUERY_ENGINE_LIBRARY: join(folder, 'schema.prisma'),
}

function generatePrismaClient(project: string): Promise<string> {
  const program = join(project, 'node_modules/prisma/build/index.js')
  const args = [program, 'generate', '--schema', join(project, 'schema.prisma')]
  return run(process.execPath, args, PRISMA_ENV)
}

// The generated loader imports the engine in a way that only edge runtimes support.
const ENGINE_LOADER = `
import { readFileSync } from 'node:fs'
const bytes = readFileSync(new URL('query_engine_bg.wasm', import.meta.url))
export default { default: new WebAssembly.Module(bytes) }`

beforeAll(async () => {
  cpSync(source, folder, { recursive: true, filter: (path) => basename(path) !== 'node_modules' })
  // Not `--prefer-offline`: the matrix locks the newest versions, which a cached list of versions may lack.
  await run('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'])
  await generatePrismaClient('.')
  for (const project of ['prisma-5', 'prisma-6']) {
    await generatePrismaClient(project)
    app.write(join('libraries', project, 'build', 'wasm-worker-loader.mjs'), ENGINE_LOADER)
  }
}, 600_000)
afterAll(() => app[Symbol.dispose]())

test('with the real types each transaction compiles, and no whole database does', async () => {
  expect(await run(installed('.bin/tsc'), ['-p', '.'])).toBe('')
})

const FILES = readdirSync(join(source, 'cases'))
const CASES = FILES.flatMap((file) =>
  ['read committed', 'repeatable read'].map((level) => [file, level] as const),
)

test.for(CASES)('transactions of %s pass every check at %s', async ([file, level], context) => {
  await using database = await freshDatabase()
  const { url, name } = database
  await runSql(url, `alter database ${name} set default_transaction_isolation = '${level}'`)
  await using other = await freshDatabase()
  const output = await runCase(file, { DATABASE_URL: url, OTHER_DATABASE_URL: other.url }, context)
  expect(output).toMatch(/^✔ .+: consume commits data and its offset together$/m)
})

test.for(FILES)(
  'crashTest sees the commits of %s, with a password login',
  async (file, context) => {
    await using server = await startScramServer()
    const output = await runCase(file, { DATABASE_URL: server.url, CHECKS: 'crashes' }, context)
    expect(output).toMatch(/^✔ .+: crashTest passes the repair$/m)
  },
)

function runCase(file: string, env: NodeJS.ProcessEnv, { skip }: TestContext): Promise<string> {
  const path = join('cases', file)
  if (file === 'bun.ts') {
    skip(!existsSync(bun), 'Bun is installed on Linux x64 only')
    return run(bun, [path], env)
  }
  return run(process.execPath, ['--liftoff-only', path], env)
}

describe('prisma migrate reset', () => {
  const recipe = snippet('bundlers-and-commonjs.md', 'migrate reset')
    .replace('--stdin', '$& --schema schema.prisma')
    .split('\n')
  const [drop = '', , reset = ''] = recipe
  const project = join(folder, 'prisma-6')
  beforeAll(() => {
    symlinkSync(join(app.millrace, 'dist/cli/main.js'), join(project, 'node_modules/.bin/millrace'))
  })

  test('by itself it leaves the jobs', async (context) => {
    expect(await jobsAfter([reset], context)).toBe(1)
  })

  test('the commands of the guide leave empty tables', async (context) => {
    expect(await jobsAfter(recipe, context)).toBe(0)
  })

  test('with exported migrations it fails, unless the schema is dropped first', async (context) => {
    await run('sh', ['-ec', EXPORT_TO_PRISMA])
    expect(await jobsAfter([drop, reset], context)).toBe(0)
    await expect(jobsAfter([reset], context)).rejects.toThrow('already exists')
  })
})

/** Runs commands on a database with one job, and returns the number of jobs afterwards. */
async function jobsAfter(commands: readonly string[], { skip }: TestContext): Promise<number> {
  await using database = await freshDatabase()
  const before = await open(database.url, { migrate: 'auto', logger: false })
  await before.enqueue(defineJob('ship'))
  await before.close()
  const env = { ...PRISMA_ENV, PRISMA_MIGRATE_SKIP_GENERATE: '1', DATABASE_URL: database.url }
  await run('sh', ['-ec', ['cd prisma-6', ...commands].join('\n')], env).catch((error: Error) => {
    skip(error.message.includes('detected that it was invoked by'), 'Prisma refuses AI agents')
    throw error
  })
  expect(await runSql(database.url, 'select * from orders')).toEqual([])
  await using after = await open(database.url, { logger: false })
  return (await after.jobs.count()).value
}

// Prisma wants a folder for each migration.
const EXPORT_TO_PRISMA = `
cd prisma-6
node_modules/.bin/millrace migrate export --to exported
for file in exported/*.sql; do
  folder=migrations/2_$(basename "$file" .sql)
  mkdir "$folder"
  mv "$file" "$folder/migration.sql"
done`
