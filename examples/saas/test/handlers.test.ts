import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { crashTest, fakeEffect, type CrashMill } from 'millrace/testing'
import { db, mill as client } from '../src/db.ts'
import { handlers } from '../src/handlers.ts'
import { digest, importCsv, reminders, upgrade, welcome } from '../src/jobs.ts'
import { contacts, payments, uploads, users } from '../src/schema.ts'

const REMINDER = 'Day 3 of your trial: upgrade to Pro'
const RECEIPT = 'We received $9.00'

const options = {
  database: { env: 'DATABASE_URL' },
  client,
  // A race needs a rival, so each scenario has two jobs that are due together.
  faults: 'all',
  points: 'all',
} as const
const userId = crypto.randomUUID()
const payment = { id: 'payment-1', userId, cents: 900 }

after(() => Promise.all([client.close(), db.$client.end()]))

testCrashes('welcome and reminders: each mail is sent once, on its day', async (mill, mails) => {
  await mill.enqueue(welcome, { userId })
  await mill.enqueue(reminders, { userId })
  await mill.drain(handlers, { for: '5d' })
  assert.deepEqual(mails, ['Welcome', REMINDER])
  await mill.drain(handlers, { for: '1d' })
  assert.deepEqual(mails.slice(2), ['Day 6 of your trial: upgrade to Pro'])
})

testCrashes('upgrade and receipt: a repeated webhook has one effect', async (mill, mails) => {
  await mill.enqueue(upgrade, payment)
  await mill.enqueue(upgrade, payment)
  await mill.drain(handlers)
  assert.deepEqual(await db.select().from(payments), [payment])
  assert.deepEqual(await db.select({ plan: users.plan }).from(users), [{ plan: 'pro' }])
  assert.deepEqual(mails, [RECEIPT])
})

testCrashes('upgrade and reminders: a payment stops later reminders', async (mill, mails) => {
  const { id } = await mill.enqueue(reminders, { userId })
  await mill.enqueue(upgrade, { ...payment, userId: userId.toUpperCase() }, { delay: '3d' })
  await mill.drain(handlers, { for: '6d' })
  assert.equal((await mill.jobs.get(id))?.state, 'cancelled')
  // The first reminder is due with the payment, so it may still be sent.
  assert.deepEqual(mails.toSorted(), mails.includes(REMINDER) ? [REMINDER, RECEIPT] : [RECEIPT])
})

testCrashes('digest: one count is sent, from before or after an import', async (mill, mails) => {
  await db.insert(contacts).values({ userId, name: 'Bob', email: 'bob@example.org' })
  await mill.enqueue(digest, { userId }, { priority: 'high' }) // starts before the import
  await enqueueImport(mill, ['Eve,eve@example.org'])
  await mill.drain(handlers)
  assert.match(mails.join(), /^You have [12] contacts$/)
})

testCrashes('importCsv: a row that two files share is counted once', async (mill) => {
  const rows = Array.from({ length: 501 }, (_, n) => `Person ${n},p${n}@example.org`)
  const twoBatches = await enqueueImport(mill, [...rows, 'Invalid,nowhere'])
  const overlap = await enqueueImport(mill, rows.slice(-2))
  await mill.drain(handlers)
  const total = { added: 0, skipped: 0 }
  for (const { id } of [twoBatches, overlap]) {
    const job = await mill.jobs.get(importCsv, id)
    assert.equal(job?.state, 'completed')
    const { added, skipped } = job.result
    total.added += added
    total.skipped += skipped
  }
  assert.deepEqual(total, { added: 501, skipped: 3 })
  assert.equal(await db.$count(contacts), 501)
})

async function enqueueImport(mill: CrashMill, rows: readonly string[]) {
  const uploadId = crypto.randomUUID()
  await db.insert(uploads).values({ id: uploadId, userId, csv: ['name,email', ...rows].join('\n') })
  return mill.enqueue(importCsv, { uploadId })
}

type Scenario = (mill: CrashMill, mails: readonly string[]) => Promise<void>

/** Each case starts with one user, and must leave no job unfinished or dead. */
function testCrashes(title: string, scenario: Scenario) {
  void test(title, async (t) => {
    const report = await crashTest(async (mill) => {
      for (const table of [contacts, uploads, payments, users]) await db.delete(table)
      await db.insert(users).values({ id: userId, name: 'Ada', email: 'ada@example.org' })
      await scenario(mill, fakeMailProvider())
      await mill.assertNoLeaks()
    }, options)
    t.diagnostic(`${report.cases} cases, ${report.races ?? 0} races`)
  })
}

/** Returns the subjects that were sent. Like a real provider, it ignores a repeated key. */
function fakeMailProvider() {
  const send = fakeEffect<string>('send mail')
  globalThis.fetch = async (url, init) => {
    const request = new Request(url, init)
    const idempotencyKey = request.headers.get('idempotency-key') ?? undefined
    await send(JSON.parse(await request.text()).subject, { idempotencyKey })
    return new Response()
  }
  return send.applied
}
