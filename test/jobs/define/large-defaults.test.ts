import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineHandlers, defineJob, defineStream, PayloadTooLargeError, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../../support/file-database.ts'

const TERMS = 'x'.repeat(100)
const contract = z.object({ terms: z.string().default(TERMS) })
const SHORT = { terms: 'none' }
const STORED_BYTES = JSON.stringify({ terms: TERMS }).length

const open = async (maxPayload = STORED_BYTES - 1) =>
  testMill({ database: await poolOfFile(), maxPayload })

const sign = defineJob('sign', { input: contract })

test.each([
  ['a schema', contract],
  ['an asynchronous schema', contract.refine(async () => true)],
])('a call throws if the defaults of %s make its value too large', async (_name, schema) => {
  await using mill = await open()
  const kind = defineJob('sign', { input: schema, signals: { amend: schema } })
  const { id } = await mill.enqueue(kind, SHORT)

  for (const call of [
    () => mill.enqueue(kind, {}),
    () => mill.jobs.copy(id, { kind, input: {} }),
    () => mill.signal(kind, id, 'amend', {}),
    () => mill.publish(defineStream('contracts', { data: schema }), {}),
  ]) {
    const calling = call()
    await expect(calling).rejects.toThrow(PayloadTooLargeError)
    await expect(calling).rejects.toThrow(`with its defaults is ${STORED_BYTES} bytes`)
  }
})

test('an input whose defaults just fit is stored with them', async () => {
  await using mill = await open(STORED_BYTES)
  const { id } = await mill.enqueue(sign, {})

  expect((await mill.jobs.get(id))?.input).toEqual({ terms: TERMS })
})

test('a restart fails if the defaults make its input too large', async () => {
  await using mill = await open()
  const { id } = await mill.enqueue(sign, SHORT)
  await mill.drain(
    defineHandlers().handle(sign, ({ terms }, run) =>
      terms === TERMS ? undefined : run.restart({}),
    ),
  )

  expect(await mill.jobs.get(id)).toMatchObject({ state: 'dead', input: SHORT })
})

test('a stored job and a finished step get their defaults, also if those are too large to store', async () => {
  await using mill = await open()
  const seen: string[] = []
  const { id } = await mill.enqueue(defineJob('sign', { input: typed<object>() }), {})
  await mill.drain(
    defineHandlers().handle(sign, async (input, run) => {
      const result = await run.step('draft', () => ({}), { result: contract })
      seen.push(input.terms, result.terms)
    }),
  )

  const job = await mill.jobs.get(id)
  expect(seen).toEqual([TERMS, TERMS])
  expect([job?.state, job?.input]).toEqual(['completed', {}])
  expect(await Array.fromAsync(mill.jobs.steps(id))).toEqual([
    expect.objectContaining({ value: {} }),
  ])
})
