import { PrismaPg } from '@prisma/adapter-pg'
import { PrismaClient } from '../build/prisma/client.ts'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'
import { checkBusyPool, checkPrismaTimeout, SHORT_TIMEOUT } from '../checks/limit-checks.ts'

// Prisma's own limits are too short for a busy machine.
const transactionOptions = { maxWait: 60_000, timeout: 60_000 }
const db = new PrismaClient({
  adapter: new PrismaPg({ connectionString: url }),
  transactionOptions,
})
await checkLibrary('Prisma', db, {
  transact: (work) => db.$transaction(work),
  nest: (tx, work) => tx.$transaction(work),
  insert: (tx, id) => tx.order.create({ data: { id } }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.$disconnect(),
})

const extended = db.$extends({ client: { $hello: () => 'hello' } })
await checkLibrary('Prisma with an extension', extended, {
  transact: (work) => extended.$transaction(work),
  insert: (tx, id) => tx.order.create({ data: { id } }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(extended),
  close: () => extended.$disconnect(),
})

const adapter = new PrismaPg({ connectionString: url, max: 1 })
const short = new PrismaClient({ adapter, transactionOptions: SHORT_TIMEOUT })
await checkPrismaTimeout(short.$extends({}))
await short.$disconnect()

const small = new PrismaClient({ adapter, transactionOptions: { maxWait: 200, timeout: 60_000 } })
await checkBusyPool(small, (work) => small.$transaction(work))
await small.$disconnect()
