import { Pool } from 'pg'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'
import { checkPrismaTimeout, SHORT_TIMEOUT } from '../checks/limit-checks.ts'
import { PrismaPg as PrismaPg5 } from '../prisma-5/adapter.ts'
import { PrismaClient as PrismaClient5 } from '../prisma-5/build/wasm.js'
import { PrismaPg as PrismaPg6 } from '../prisma-6/adapter.ts'
import { PrismaClient as PrismaClient6 } from '../prisma-6/build/wasm.js'

// Prisma 5 and 6 run queries in a Rust engine. Its WebAssembly build is part of the npm package; the
// native build would be a download.

// Prisma's own limits are too short for a busy machine.
const transactionOptions = { maxWait: 60_000, timeout: 60_000 }

const pool = new Pool({ connectionString: url })
const five = new PrismaClient5({ adapter: new PrismaPg5(pool), transactionOptions })
await checkLibrary('Prisma 5', five, {
  transact: (work) => five.$transaction(work),
  insert: (tx, id) => tx.order.create({ data: { id } }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(five),
  close: () => five.$disconnect().then(() => pool.end()),
})

const adapter = new PrismaPg6({ connectionString: url })
const six = new PrismaClient6({ adapter, transactionOptions })
await checkLibrary('Prisma 6', six, {
  transact: (work) => six.$transaction(work),
  insert: (tx, id) => tx.order.create({ data: { id } }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(six),
  close: () => six.$disconnect(),
})

await checkPrismaTimeout(new PrismaClient6({ adapter, transactionOptions: SHORT_TIMEOUT }))

// The engine leaves a timer for the timeout of each transaction.
process.exit()
