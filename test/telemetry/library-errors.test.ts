import type { Client } from 'pg'
import { expect, test, vi } from 'vitest'
import { recordError } from '../../src/core/recorded-error.ts'
import { defineJob, errorKey } from '../../src/index.ts'
import { stderrLogger } from '../../src/telemetry/logger.ts'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { orders } from '../support/streams.ts'

test.each(['Error', 'Error: no such column'])(
  'the default logger prints the message once if the stack starts with %j',
  (heading) => {
    using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    const facts = { error: 'Error: no such column', stack: `${heading}\n    at Query.run` }
    stderrLogger.warn(facts, 'a run failed')
    expect(write.mock.calls.join().match(/no such column/g)).toHaveLength(1)
  },
)

test("the driver's error is recorded as the cause of an error of Sequelize", () => {
  const parent = Object.assign(new Error('violates "items_pkey"'), { code: '23505' })
  const named = (name: string) => Object.assign(new Error('Validation error'), { name, parent })
  expect(recordError(named('SequelizeUniqueConstraintError')).causes).toEqual([
    { name: 'Error', message: 'violates "items_pkey"' },
  ])
  expect(recordError(named('TreeError')).causes).toBeUndefined()
})

test('the key of an error of Sequelize is still its name and message', () => {
  const parent = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
  const fields = { name: 'SequelizeConnectionRefusedError', message: parent.message }
  const recorded = recordError(Object.assign(new Error(), fields, { parent }))
  expect(errorKey(recorded)).toEqual(errorKey(fields))
})

test.each([
  ['the hook failed', new Error('the hook failed')],
  ['an unreadable object', Object.create(null)],
])(
  "a hook's error after the commit is logged, and repeats nothing: %s",
  async (message, thrown) => {
    await using t = await setup()
    using logged = notices(t.schema)
    const client = await t.session()
    const db = {
      async transaction<T>(work: (tx: Client) => Promise<T>): Promise<T> {
        await client.query('begin')
        await work(client)
        await client.query('commit')
        throw thrown
      },
    }
    let calls = 0
    const book = defineJob('book')
    const { id } = await t.mill.enqueue(book)
    const worker = t.mill.worker()
    await worker
      .handle(book, (_, run) => run.transaction(db, async () => void (calls += 1)))
      .start()
    expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    await worker.stop()

    await t.mill.publish(orders, { n: 1 })
    const stop = new AbortController()
    await t.mill.consume(orders, { as: 'a', transaction: db, signal: stop.signal }, async () => {
      calls += 1
      stop.abort()
    })
    expect(calls).toBe(2)
    const warnings = logged.facts.filter(({ error }) => error === message)
    expect(warnings).toMatchObject([{ job: id }, { consumer: 'a' }])
  },
)

test('a failed commit is not logged as committed if the offset was moved meanwhile', async () => {
  await using t = await setup()
  using logged = notices(t.schema)
  const client = await t.session()
  const stop = new AbortController()
  const db = {
    async transaction<T>(work: (tx: Client) => Promise<T>): Promise<T> {
      await client.query('begin')
      await work(client)
      await client.query('rollback')
      await client.query(`update ${t.schema}.consumers set saved_offset = 2`)
      stop.abort()
      throw new Error('the commit failed')
    },
  }
  await t.mill.publish(orders, { n: 1 })
  await t.mill.publish(orders, { n: 2 })
  const options = { as: 'a', limit: 1, transaction: db, signal: stop.signal }
  await t.mill.consume(orders, options, async () => {})
  expect(logged.messages.filter((message) => message.includes('committed'))).toEqual([])
})
