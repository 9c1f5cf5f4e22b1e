import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import type { Mill } from '../../../src/index.ts'
import { crashTest, fakeEffect } from '../../../src/testing/index.ts'
import { collect } from '../../support/collect.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { bundleProgram } from '../../torture/bundle-program.ts'
import { createOrderHandlers, order } from './order-handlers.ts'
import type { Call, Mode } from './order-handlers.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const COLUMNS = '(name text, run int)'
// Times and generated ids. Only their presence is compared.
const VARYING_FIELD = /^(?:at|.+At|keptUntil|durationMs|id|worker|recoveredBy)$/

interface Effects {
  readonly calls: readonly Call[]
  readonly applied: readonly string[]
  readonly rows: readonly unknown[]
}

test.each([
  ['as a step starts', 'workflow', 'step-start/1', 2],
  ['after an effect in a step', 'workflow', 'fake/2', 2],
  ['before a step is recorded', 'workflow', 'step-ran/1', 2],
  ['before the named commit', 'workflow', 'before-commit/1', 2],
  ['before a checkpoint', 'workflow', 'before-checkpoint/1', 2],
  ['after a checkpoint', 'workflow', 'after-checkpoint/1', 2],
  ['before the unnamed commit', 'plain', 'before-commit/1', 2],
  ['after the unnamed commit', 'plain', 'after-commit/1', 1],
  ['at the end of the run', 'workflow', 'end/1', 2],
] as const)(
  'a simulated crash %s has the same results as a SIGKILL',
  async (place, mode, point, runs) => {
    const real = await runWithKill(mode, place)
    expect(real).toMatchObject({
      job: { state: 'completed' },
      journal: { length: runs },
      steps: { length: mode === 'workflow' ? 2 : 0 },
      followUps: { length: 1 },
    })
    expect(await runWithSimulatedCrash(mode, point)).toEqual(real)
  },
)

async function runWithSimulatedCrash(mode: Mode, point: string): Promise<unknown> {
  let results: unknown
  await crashTest(
    async (mill, { fault }) => {
      const calls: Call[] = []
      const service = fakeEffect<string>('service')
      const handlers = createOrderHandlers({
        table: 'entries',
        call(call) {
          calls.push(call)
          return service(call.name, { idempotencyKey: call.key })
        },
      })
      await mill.query(`create table entries ${COLUMNS}`)
      const { id } = await mill.enqueue(order, mode)
      await mill.drain(handlers)
      if (fault === null) return
      const { rows } = await mill.query('select * from entries order by name, run')
      results = await readResults(mill, id, { calls, applied: service.applied, rows })
    },
    { only: `crash:order/${point}`, timeout: '2m' },
  )
  return results
}

async function runWithKill(mode: Mode, killAt: string): Promise<unknown> {
  await using t = await setup()
  const { mill, sql, url, schema } = t
  const table = `${schema}.entries`
  await sql.query(`create table entries ${COLUMNS}`)
  const { id } = await mill.enqueue(order, mode)
  const calls = await runUntilKilled({ url, schema, table, killAt })

  const handlers = createOrderHandlers({ table, call: async (call) => void calls.push(call) })
  await sql.query(`update leases set lease_ends_at = now() - interval '30 s'`)
  // One worker recovers the job, and the next runs it without its backoff.
  await until(async () => {
    await sql.query(`update ready set due_at = now() - interval '1 s' where job_id = $1`, [id])
    await mill.worker().use(handlers).run({ until: 'idle' })
    return (await sql.query('select from finished')).rowCount === 1
  })
  const { rows } = await sql.query('select * from entries order by name, run')
  return await readResults(mill, id, { calls, applied: applyOncePerKey(calls), rows })
}

async function runUntilKilled(options: object): Promise<Call[]> {
  const args = [bundleProgram(ROOT, '../processes/order-worker.ts'), JSON.stringify(options)]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [output, exit] = await Promise.all([text(child.stdout), once(child, 'exit')])
  expect(exit).toEqual([null, 'SIGKILL'])
  const lines = output.split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line))
}

function applyOncePerKey(calls: readonly Call[]): string[] {
  const byKey = new Map(calls.map(({ name, key }, index) => [key ?? index, name]))
  return [...byKey.values()]
}

async function readResults({ jobs }: Mill, id: string, effects: Effects): Promise<unknown> {
  const results = {
    ...effects,
    job: await jobs.get(id),
    steps: await collect(jobs.steps(id)),
    journal: await collect(jobs.journal(id)),
    followUps: await collect(jobs.list({ kind: 'mail' })),
  }
  return JSON.parse(JSON.stringify(results).replaceAll(id, '<job>'), (field, value) =>
    value !== null && VARYING_FIELD.test(field) ? '<varies>' : value,
  )
}
