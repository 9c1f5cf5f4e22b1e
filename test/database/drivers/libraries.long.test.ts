import { execFile } from 'node:child_process'
import { cpSync, existsSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { application, installed } from '../../support/application.ts'
import { freshDatabase } from '../../support/database.ts'
import { runSql } from '../../support/sql.ts'

// test/libraries is an application with the real libraries. They are too large for the project's own
// `npm ci`, and some need Node 24. So this test installs them beside the packed Millrace.
const source = fileURLToPath(new URL('../../libraries', import.meta.url))
const app = application('flat', ['@types/node'])
const folder = join(app.folder, 'libraries')
const node24 = join(folder, 'node_modules', 'node-24', 'bin', 'node')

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

beforeAll(async () => {
  cpSync(source, folder, { recursive: true, filter: (path) => basename(path) !== 'node_modules' })
  await run('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'])
  await run(process.execPath, ['node_modules/prisma/build/index.js', 'generate'], {
    // Prisma would check for updates, and download an engine that `generate` does not use.
    CHECKPOINT_DISABLE: '1',
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
  })
}, 600_000)
afterAll(() => app[Symbol.dispose]())

test('with the real types each transaction compiles, and no whole database does', async () => {
  expect(await run(installed('.bin/tsc'), ['-p', '.'])).toBe('')
})

test.for(readdirSync(join(source, 'cases')))(
  'transactions of %s pass every check',
  async (file, { skip }) => {
    const hasNode24 = existsSync(node24)
    skip(!hasNode24 && Number.parseInt(process.versions.node) < 24, 'this needs Node 24')
    await using database = await freshDatabase()
    const { url, name } = database
    await runSql(
      url,
      `alter database ${name} set default_transaction_isolation = 'repeatable read'`,
    )
    const args = ['--liftoff-only', '--test-reporter=spec', join('cases', file)]
    const output = await run(hasNode24 ? node24 : process.execPath, args, { DATABASE_URL: url })
    expect(output).toContain('✔ a commit writes the job with the data')
  },
)
