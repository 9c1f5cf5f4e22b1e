import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { transformSync } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { snippet } from '../recipes/snippet.ts'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { until } from '../support/until.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
// The recipe continues the first example of its page.
const PROGRAM = `
import { defineHandlers, defineJob, open, typed } from 'millrace'
const mill = await open({ env: 'DATABASE_URL' })
${snippet('workers.md', 'new Piscina')}`
const primes = defineJob('primes', {
  input: typed<{ below: number }>(),
  result: typed<number>(),
  lease: '5s',
})

test('the recipe computes for longer than the lease in one run, and a shutdown ends the thread', async () => {
  await using fixture = await setup({ schema: 'millrace' })
  const { mill, sql } = fixture
  mkdirSync(join(root, 'build'), { recursive: true })
  const cwd = mkdtempSync(join(root, 'build', 'threads-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'count-primes.mjs'), snippet('workers.md', 'function countPrimes'))
  writeFileSync(join(cwd, 'worker.mjs'), transformSync(PROGRAM, { loader: 'ts' }).code)
  const env = { ...process.env, DATABASE_URL: fixture.url }
  const child = spawn(process.execPath, ['worker.mjs'], { cwd, env, stdio: 'inherit' })
  onTestFinished(() => void child.kill('SIGKILL'))

  const small = await mill.enqueue(primes, { below: 100 })
  expect(await mill.jobs.wait(primes, small.id)).toMatchObject({ result: 25 })
  const { id } = await mill.enqueue(primes, { below: 1e12 })
  const renewed = "select from leases where lease_ends_at > started_at + interval '11 seconds'"
  await until(async () => (await sql.query(renewed)).rowCount, { every: 200 })
  child.kill('SIGTERM')
  expect(await once(child, 'exit')).toEqual([0, null])
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
})

test('a handler that blocks and returns before any timer fires is named in the log', async () => {
  await using fixture = await setup()
  const { mill } = fixture
  using log = notices(fixture.schema)
  const { id } = await mill.enqueue(primes, { below: 0 })
  await mill
    .worker()
    .handle(primes, () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_000)
      return 0
    })
    .start()
  await mill.jobs.wait(id)
  expect(log.facts).toContainEqual(expect.objectContaining({ running: `primes ${id}` }))
})
