import { defineJob } from 'millrace'
import { tracing } from 'millrace/otel'
import { expect, test } from 'vitest'
import { boardOf } from '../dashboard/board.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import { drizzleError, mikroOrmError } from '../support/query-errors.ts'
import { until } from '../support/until.ts'

const once = { retry: { failures: 1 }, steps: { retry: { failures: 1 } } } as const
const plain = defineJob('auth:refresh-v2', once)
const stepped = defineJob('stepped', once)
const violating = defineJob('violating', once)
const late = defineJob('late', once)
const converted = defineJob('converted', once)

function fail(): never {
  const { message, cause } = drizzleError(['PRIVATE'])
  throw new Error(`https://ada:PRIVATE@shop.test/?token=PRIVATE: ${message}`, { cause })
}

test('logs and spans have an error with its cause and frames, but without its secrets', async () => {
  const lines: string[] = []
  const log = (facts: object, message: string) => void lines.push(message + JSON.stringify(facts))
  await using otel = startOpenTelemetry()
  await using t = await setup({
    logger: { error: log, warn: log, info: log, debug: log },
    tracing: tracing(),
  })
  await t.mill
    .worker()
    .handle(plain, fail)
    .handle(stepped, (_input, run) => run.step('save', fail))
    .handle(violating, () => Promise.reject(mikroOrmError('Failing row contains (7, PRIVATE).')))
    .handle(converted, (_input, run) =>
      run.transaction(async (tx) => void (await tx.query('select $1::int', ['PRIVATE']))),
    )
    .handle(late, async (_input, run) => {
      await run.transaction(async () => {})
      fail()
    })
    .start()
  const { id } = await t.mill.enqueue(plain)
  for (const kind of [stepped, late, converted, violating]) await t.mill.enqueue(kind)
  await boardOf(t.mill, { access: fail }).get('api/jobs')

  const withCause = ['"kind":"auth:refresh-v2"', 'an attempt of a step', 'error-after-transaction']
  const sources = [...withCause, 'dashboard request', '"kind":"converted"', 'contains hidden']
  const lineOf = (source: string) => lines.find((line) => line.includes(source))
  await until(
    () =>
      sources.every(lineOf) &&
      ['stepped', 'violating'].every((kind) => otel.spans(`process ${kind}`).length > 0),
  )
  expect(lines.join('\n')).not.toContain('PRIVATE')
  for (const source of withCause) {
    expect(lineOf(source)).toContain('Caused by: Error: duplicate key')
    expect(lineOf(source)).toContain('logged-errors.test.ts')
  }
  for (const name of ['process auth:refresh-v2', 'process stepped', 'step']) {
    const { events, status } = otel.span(name)
    expect(status.message).toContain('insert into')
    expect(JSON.stringify([events, status])).not.toContain('PRIVATE')
  }
  const { events, status } = otel.span('process violating')
  expect(status.message).toContain('Failing row contains hidden')
  expect(JSON.stringify(events)).not.toContain('PRIVATE')
  expect(await t.mill.jobs.get(id)).toMatchObject({
    error: { message: expect.stringContaining('params: PRIVATE') },
  })
})
