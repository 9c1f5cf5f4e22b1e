import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { crashTest, fakeEffect, type CrashMill } from 'millrace/testing'
import { db, mill as client } from '../src/db.ts'
import { handlers } from '../src/handlers.ts'
import { digest, importCsv, receipt, reminders, upgrade, welcome } from '../src/jobs.ts'
import { workerOptions } from '../src/options.ts'
import { contacts, payments, uploads, users } from '../src/schema.ts'

const options = { database: { env: 'DATABASE_URL' }, client, abort: workerOptions.abort }
const userId = crypto.randomUUID()
const payment = { id: 'payment-1', userId, cents: 900 }

after(() => Promise.all([client.close(), db.$client.end()]))

testCrashes('welcome: the mail is sent once', async (mill, mails) => {
  await mill.enqueue(welcome, { userId })
  await mill.drain(handlers)
  assert.deepEqual(mails, ['Welcome'])
})

testCrashes('reminders: each is sent once, on its day', async (mill, mails) => {
  await mill.enqueue(reminders, { userId })
  await mill.drain(handlers, { for: '5d' })
  assert.deepEqual(mails, ['Day 3 of your trial: upgrade to Pro'])
  await mill.drain(handlers, { for: '1d' })
  assert.deepEqual(mails.slice(1), ['Day 6 of your trial: upgrade to Pro'])
})

testCrashes('upgrade: a repeated webhook has one effect', async (mill, mails) => {
  const { id } = await mill.enqueue(reminders, { userId }, { delay: '1d' })
  await mill.enqueue(upgrade, payment)
  await mill.enqueue(upgrade, payment)
  await mill.drain(handlers)
  assert.deepEqual(await db.select().from(payments), [payment])
  assert.deepEqual(await db.select({ plan: users.plan }).from(users), [{ plan: 'pro' }])
  assert.equal((await mill.jobs.get(id))?.state, 'cancelled')
  assert.equal(mails.length, 1)
})

testCrashes('receipt: the mail is sent once', async (mill, mails) => {
  await mill.enqueue(receipt, payment)
  await mill.drain(handlers)
  assert.deepEqual(mails, ['We received $9.00'])
})

testCrashes('digest: the count is sent once', async (mill, mails) => {
  const people = ['bob', 'eve'].map((name) => ({ userId, name, email: `${name}@example.org` }))
  await db.insert(contacts).values(people)
  await mill.enqueue(digest, { userId })
  await mill.drain(handlers)
  assert.deepEqual(mails, ['You have 2 contacts'])
})

testCrashes('importCsv: each row of two batches is counted once', async (mill) => {
  const rows = Array.from({ length: 501 }, (_, n) => `Person ${n},p${n}@example.org`)
  const csv = ['name,email', ...rows, 'Invalid,nowhere'].join('\n')
  const uploadId = crypto.randomUUID()
  await db.insert(uploads).values({ id: uploadId, userId, csv })
  const { id } = await mill.enqueue(importCsv, { uploadId })
  await mill.drain(handlers)
  const job = await mill.jobs.get(id)
  assert.deepEqual(job?.state === 'completed' && job.result, { added: 501, skipped: 1 })
  assert.equal(await db.$count(contacts), 501)
})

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
    t.diagnostic(`${report.cases} cases`)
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
