import { expect, test } from 'vitest'
import { defineHandlers, defineJob, InvalidOptionError } from '../../../src/index.ts'
import type { Mill, MillTransaction } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { thrownBy } from '../../support/booking.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { orders } from '../../support/streams.ts'

const book = defineJob('book')
const ship = defineJob('ship')

function methodsOf(holder: object, prefix = ''): [string, string[]][] {
  return Object.entries(holder).flatMap(([name, value]): [string, string[]][] =>
    typeof value === 'function'
      ? [[prefix + name, (prefix + name).split('.')]]
      : methodsOf(value, `${name}.`),
  )
}

function callWithoutArguments(mill: Mill, path: string[]): Promise<unknown> {
  return Object(path.reduce((holder, name) => Reflect.get(holder, name), Object(mill)))()
}

async function inTransaction(mill: Awaited<ReturnType<typeof testMill>>, fn: Body): Promise<void> {
  await mill.enqueue(book)
  const runs = await mill.drain(defineHandlers().handle(book, (_, run) => run.transaction(fn)))
  expect(runs).toMatchObject([{ outcome: 'completed' }])
}

type Body = (tx: MillTransaction) => Promise<void>

test('in a transaction, each method of the client that tx also has rejects, names both cures, and refuses the run', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const errors = new Map<string, unknown>()
  const transaction = inTransaction(mill, async ({ query: _query, ...tx }) => {
    for (const [name, path] of methodsOf(tx))
      errors.set(name, await thrownBy(callWithoutArguments(mill, path)))
  })

  await expect(transaction).rejects.toThrow("Refused 'enqueue-outside-transaction'")
  expect(errors.size).toBe(11)
  for (const [name, error] of errors) {
    expect(error).toBeInstanceOf(InvalidOptionError)
    expect(String(error)).toContain(`mill.${name}() was called inside`)
    expect(String(error)).toMatch(/Call it on tx.+allow: \['enqueue-outside-transaction'\]/)
  }
})

test('a client that allows the code writes from inside a transaction', async () => {
  const allow = ['enqueue-outside-transaction'] as const
  await using mill = await testMill({ database: await poolOfFile(), allow })
  await inTransaction(mill, async () => {
    await mill.jobs.cancel((await mill.enqueue(ship)).id)
    await mill.publish(orders, { n: 1 })
  })
  expect(await mill.jobs.count({ kind: ship, state: 'cancelled' })).toMatchObject({ value: 1 })
})
