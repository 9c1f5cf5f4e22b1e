// @module-tag slow
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { migrations } from 'millrace'
import { expect, onTestFinished, test } from 'vitest'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

// As a platform does: it loads the bundle once, and calls the function for each event.
const PLATFORM = `
  const { handler } = require('./function.cjs')
  process.on('message', (event) =>
    handler(event).catch(({ name }) => ({ error: name })).then((response) => process.send(response)))`
const TERMINATE_CONNECTIONS = `select pg_terminate_backend(pid, 60000) from pg_stat_activity
  where datname = current_database() and pid <> pg_backend_pid()`

test('the bundled function stores each job once, after a failed start, a freeze and lost connections', async () => {
  await using database = await freshDatabase()
  const folder = mkdtempSync(join(tmpdir(), 'millrace-function-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  await build({
    entryPoints: ['examples/serverless/handler.ts'],
    outfile: join(folder, 'function.cjs'),
    bundle: true,
    platform: 'node',
    // Without the paths of the repository, `millrace` is the built package.
    tsconfigRaw: {},
  })
  const instance = spawn(process.execPath, ['--eval', PLATFORM], {
    cwd: folder,
    env: { DATABASE_URL: database.url },
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  onTestFinished(() => void instance.kill('SIGKILL'))

  /** The instance is frozen between calls. */
  async function invoke(email: string): Promise<unknown> {
    instance.send({ email })
    instance.kill('SIGCONT')
    const [response] = await once(instance, 'message')
    instance.kill('SIGSTOP')
    return response
  }

  expect(await invoke('ada@example.org')).toEqual({ error: 'NotMigratedError' })
  {
    await using tables = migrations(database.url)
    await tables.up()
  }
  const first = await invoke('ada@example.org')
  expect(await invoke('ada@example.org')).toEqual(first)
  expect(await invoke('no address')).toEqual({ error: 'InvalidInputError' })
  expect(await runSql(database.url, TERMINATE_CONNECTIONS)).not.toEqual([])
  const second = await invoke('grace@example.org')
  instance.kill('SIGKILL')

  expect(await runSql(database.url, 'select job_id as id from millrace.ready order by 1')).toEqual([
    first,
    second,
  ])
})
