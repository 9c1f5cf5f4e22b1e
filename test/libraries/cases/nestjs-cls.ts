import assert from 'node:assert/strict'
import { NestFactory } from '@nestjs/core'
import { ClsPluginTransactional, TransactionHost } from '@nestjs-cls/transactional'
import type { TransactionalAdapter } from '@nestjs-cls/transactional'
import { TransactionalAdapterDrizzleOrm } from '@nestjs-cls/transactional-adapter-drizzle-orm'
import { TransactionalAdapterPrisma } from '@nestjs-cls/transactional-adapter-prisma'
import { PrismaPg } from '@prisma/adapter-pg'
import { drizzle } from 'drizzle-orm/node-postgres'
import { open } from 'millrace'
import { ClsModule } from 'nestjs-cls'
import { PrismaClient } from '../build/prisma/client.ts'
import { ship, url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'
import { checkPrismaTimeout, SHORT_TIMEOUT } from '../checks/limit-checks.ts'

// oxlint-disable-next-line typescript/no-explicit-any -- the constraint of TransactionHost
async function hostOf<Adapter extends TransactionalAdapter<any, any, any>>(
  adapter: Adapter,
  db: unknown,
): Promise<TransactionHost<Adapter>> {
  const database = {
    // oxlint-disable-next-line typescript/no-extraneous-class -- Nest identifies a module by a class
    module: class {},
    providers: [{ provide: 'db', useValue: db }],
    exports: ['db'],
  }
  const root = ClsModule.forRoot({
    plugins: [new ClsPluginTransactional({ imports: [database], adapter })],
  })
  const app = await NestFactory.createApplicationContext(root, { logger: ['error'] })
  return app.get(TransactionHost)
}

// As services do, `insert` ignores its argument and finds the transaction in the async context.

const db = drizzle(url)
const onDrizzle = await hostOf(
  new TransactionalAdapterDrizzleOrm<typeof db>({ drizzleInstanceToken: 'db' }),
  db,
)
await checkLibrary('nestjs-cls on Drizzle', onDrizzle, {
  transact: (work) => onDrizzle.withTransaction(() => work(onDrizzle.tx)),
  insert: (_tx, id) => onDrizzle.tx.execute(`insert into orders values (${id})`),
  inside: (mill) => mill.in(onDrizzle),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.$client.end(),
})

const prisma = new PrismaClient({
  adapter: new PrismaPg({ connectionString: url }),
  // Prisma's own limits are too short for a busy machine.
  transactionOptions: { maxWait: 60_000, timeout: 60_000 },
})
const onPrisma = await hostOf(
  new TransactionalAdapterPrisma<typeof prisma>({ prismaInjectionToken: 'db' }),
  prisma,
)
await checkLibrary('nestjs-cls on Prisma', onPrisma, {
  transact: (work) => onPrisma.withTransaction(() => work(onPrisma.tx)),
  insert: (_tx, id) => onPrisma.tx.order.create({ data: { id } }),
  inside: (mill) => mill.in(onPrisma),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(prisma),
  close: async () => undefined,
})

await using mill = await open(url, { migrate: 'auto', logger: false })
assert.throws(() => mill.in(onPrisma), /Call it inside @Transactional\(\)/)

await using worker = mill
  .worker()
  .handle(ship, (_input, run) =>
    onPrisma.withTransaction(() => run.transaction(onPrisma, async () => 0)),
  )
const { id } = await mill.enqueue(ship, 'one')
await worker.start()
const job = await mill.jobs.wait(id)
assert.match(String(job.state === 'dead' && job.error?.message), /Remove @Transactional\(\)/)

const short = { prismaInjectionToken: 'db', defaultTxOptions: SHORT_TIMEOUT }
await checkPrismaTimeout(await hostOf(new TransactionalAdapterPrisma<typeof prisma>(short), prisma))
await prisma.$disconnect()
