import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { defineContract, postgres18, postgresDriver } from '@prisma/orm-postgres/contract-builder'
import postgres from '@prisma/orm-postgres/runtime'
import { defineJob, open } from 'millrace'
import { Pool } from 'pg'
import { checkLibrary } from '../checks/check-library.ts'
import { serverUrl, url } from '../checks/fixture.ts'
import { checkBusyPool } from '../checks/limit-checks.ts'

const contract = defineContract(
  { requiredCapabilities: [...postgres18, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: {
      Order: model('Order', { fields: { id: field.column(type.Int()).id() } }).sql({
        table: 'orders',
      }),
    },
  }),
)

const options = { contract, verifyContractSignature: false } as const

const db = postgres({ ...options, url })
await checkLibrary('Prisma 8', db, {
  transact: (work) => db.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.orm.public.Order.create({ id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.close(),
})

const small = new Pool({ connectionString: url, max: 1, connectionTimeoutMillis: 200 })
const busy = postgres({ ...options, pg: small })
await checkBusyPool(busy, (work) => busy.transaction(work))
await busy.close()
await small.end()

await using mill = await open(serverUrl, {
  schema: 'prisma',
  migrate: 'auto',
  logger: false,
  allow: ['isolation-lowered'],
})
await using direct = postgres({ ...options, url: serverUrl })
const order = defineJob('order', { retry: { failures: 1 } })

// Middleware can delay a statement until the function has thrown. It must not commit by itself after the rollback.
await using delayed = postgres({
  ...options,
  url: serverUrl,
  middleware: [{ name: 'delay', beforeEncode: () => setTimeout(100) }],
})
for (const dedup of [undefined, 'key']) {
  let call: Promise<unknown> | undefined
  const ended = delayed.transaction(async (tx) => {
    call = assert.rejects(mill.in(tx).enqueue(order, undefined, { dedup }), /has ended/)
    await setTimeout(10)
    throw new Error('the card was refused')
  })
  await assert.rejects(ended, /card/)
  await call
}
assert.equal((await mill.jobs.count()).value, 0)

// The server's detail has the value, and Prisma copies it into its own error.
const secret = 'top secret'
await using worker = mill.worker().handle(order, (_input, run) =>
  run.transaction(direct, async (tx) => {
    const create = tx.raw.sql`create temp table cards (number text check (number = ''))`
    await tx.execute(create.affectedCount().build())
    await tx.execute(tx.raw.sql`insert into cards values (${secret})`.affectedCount().build())
  }),
)
await worker.start()
const failed = JSON.stringify(await mill.jobs.wait((await mill.enqueue(order)).id))
assert.match(failed, /violates check constraint/)
assert.doesNotMatch(failed, /top secret/)
