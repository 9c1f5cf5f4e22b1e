import { once } from 'node:events'
import { defineJob, defineOutbox, defineStream, typed } from 'millrace'
import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show, onCleanup } = useBrowser()

test('the overview shows job counts and findings, and links to the details', async () => {
  const { page } = await show({
    targets: { billing: 1 },
    async fill(mill) {
      await mill.enqueueMany(charge, orders(5))
      await fail(mill, 2, 'card declined')
      await mill.enqueue(charge, { order: 'later', amount: 1 }, { delay: '1h' })
      await mill.claim({ kinds: [charge] })
    },
  })
  const numbers = page.locator('dl.sum')
  await numbers.getByText('2 in the last hour').waitFor()
  expect(await numbers.locator('dd.v').allInnerTexts()).toEqual(['2', '1', '0', '1', '0', '2'])
  await page.getByText('2 things need attention').waitFor()
  await page.getByText('Error: card declined').waitFor()
  await page.locator('.causes').getByRole('link', { name: 'charge-card' }).first().click()
  await page.getByRole('heading', { name: 'Failures' }).waitFor()
  await page.getByText('2 jobs are dead.').waitFor()
  await page.getByRole('link', { name: 'Show the dead jobs' }).click()
  await page.getByText('2 jobs match.').waitFor()
})

test('a queue is paused and resumed, and gets defaults', async () => {
  const { mill, page } = await show({
    at: '/queues',
    fill: (mill) => mill.enqueueMany(charge, orders(3)),
  })
  await page.getByRole('link', { name: 'billing' }).click()
  const next = page.getByRole('table', { name: 'Next to run' }).locator('tbody tr:not(.blank)')
  await expect.poll(() => next.count()).toBe(3)
  await page.getByRole('button', { name: 'Pause queue' }).click()
  await page.getByLabel('Reason').fill('the bank is closed')
  await page.getByRole('dialog').getByRole('button', { name: 'Pause queue' }).click()
  await page.getByText('The queue billing was paused.').waitFor()
  expect(await mill.claim({ kinds: [charge] })).toEqual([])
  await page.getByRole('button', { name: 'Resume queue' }).click()
  await page.getByText('The queue billing was resumed.').waitFor()
  expect(await mill.claim({ kinds: [charge] })).toHaveLength(1)

  await page.getByRole('button', { name: 'Edit defaults' }).click()
  await page.getByRole('textbox', { name: 'Defaults' }).fill('{ "priority": "low" }')
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText('The defaults for new jobs of billing were changed.').waitFor()
  const { id } = await mill.enqueue(charge, { order: 'slow', amount: 1 })
  expect(await mill.jobs.get(id)).toMatchObject({ priority: 8 })
})

test('a worker shows what it runs, and the cancellation of one job is requested', async () => {
  using held = gate()
  const { mill, page } = await show({
    async fill(mill) {
      await mill.enqueueMany(charge, orders(2))
      const worker = mill.worker({ concurrency: 4 })
      worker.handle(charge, async ({ order }, { signal }) => {
        await Promise.race([held.enter(order), once(signal, 'abort')])
      })
      await worker.start()
      onCleanup(() => worker.stop())
      await expect.poll(() => held.now).toBe(2)
    },
    at: '/workers',
  })
  await page.getByText('2 of 4 slots of 1 live worker busy.').waitFor()
  await page.getByRole('table', { name: 'Workers' }).getByRole('button').first().click()
  await page.getByRole('button', { name: 'Cancel' }).first().click()
  await page.getByRole('button', { name: 'Cancel 1 job' }).click()
  await page.getByText('Cancellation was requested for 1 job.').waitFor()
  await expect.poll(async () => (await mill.jobs.stats()).total.running).toBe(1)
  await page.getByText('1 of 4 slots of 1 live worker busy.').waitFor()
})

test('a schedule runs now, pauses and resumes', async () => {
  const report = defineJob('report')
  const { mill, page } = await show({
    at: '/schedules',
    fill: (mill) => mill.schedule('nightly', { cron: '30 2 * * *', kind: report }),
  })
  await page.getByRole('button', { name: 'nightly' }).click()
  await page.getByRole('button', { name: 'Run now' }).click()
  await page.getByText('nightly enqueued a job.').waitFor()
  expect((await mill.jobs.stats()).total.due.value).toBe(1)
  const main = page.getByRole('main')
  await main.getByRole('button', { name: 'Pause', exact: true }).last().click()
  await page.getByRole('button', { name: 'Pause schedule' }).click()
  await page.getByText('nightly was paused.').waitFor()
  expect(await mill.schedules.list()).toMatchObject([{ paused: true }])
  await main.getByRole('button', { name: 'Resume', exact: true }).last().click()
  await page.getByText('nightly was resumed.').waitFor()
  expect(await mill.schedules.list()).toMatchObject([{ paused: false }])
  await page.getByRole('link', { name: 'Show its jobs' }).click()
  await page.getByText('1 job matches.').waitFor()
})

test('a stream shows the position of its consumers, and its events', async () => {
  const sales = defineStream('sales', { data: typed<{ sale: number }>() })
  const { page } = await show({
    at: '/streams',
    async fill(mill) {
      await mill.publishMany(sales, [{ data: { sale: 1 } }, { data: { sale: 2 } }])
      const done = new AbortController()
      await mill.consume(sales, { as: 'totals', limit: 1, signal: done.signal }, async () => {
        done.abort()
      })
    },
  })
  await page.getByText('no process').waitFor()
  await page.getByRole('link', { name: 'sales' }).click()
  await page.getByText('{"sale":1}').click()
  await expect.poll(() => page.locator('pre.json').innerText()).toBe('{\n  "sale": 1\n}')
})

test('a lock is released', async () => {
  const { mill, page } = await show({
    at: '/locks',
    async fill(mill) {
      const lock = await mill.lock('import', { ttl: '10m' })
      onCleanup(() => lock?.release())
    },
  })
  await page.getByRole('button', { name: 'Release' }).click()
  await page.getByText('Its holder may still be running.').waitFor()
  await page.getByRole('button', { name: 'Release the lock' }).click()
  await page.getByText('The lock import was released.').waitFor()
  await page.getByText('No lock is held').waitFor()
  expect(await mill.locks.list()).toEqual([])
})

test('a halted key of an outbox is retried, and its dead message skipped', async () => {
  const hooks = defineOutbox('webhooks', {
    message: typed<{ paid: number }>(),
    key: () => 'shop 7',
    onDead: 'halt',
    retry: { failures: 1 },
  })
  const { mill, page } = await show({
    at: '/outboxes',
    async fill(mill) {
      await mill.send(hooks, { paid: 1 })
      await mill.send(hooks, { paid: 2 })
      await deliver(async () => {
        throw new Error('410 Gone')
      })

      async function deliver(run: () => Promise<void>): Promise<void> {
        const worker = mill.worker()
        worker.deliver(hooks, run)
        await worker.start()
        await expect.poll(() => mill.outboxes.halted()).toHaveLength(1)
        await worker.stop()
      }
    },
  })
  await page.getByText('shop 7').waitFor()
  await page.getByText('Error: 410 Gone').waitFor()
  await page.getByRole('button', { name: 'Skip' }).click()
  await page.getByRole('button', { name: 'Skip the message' }).click()
  await page.getByText('The message was skipped.').waitFor()
  expect(await mill.outboxes.halted()).toEqual([])
})

test('the server page shows suggestions with their statements', async () => {
  const { page, sql } = await show()
  await sql.query(`update pg_class set reltuples = 500000 where oid = 'finished'::regclass`)
  await page.getByRole('link', { name: 'Server', exact: true }).click()
  await page.getByRole('heading', { name: 'Suggestions' }).waitFor()
  expect(await page.getByText('create index concurrently').count()).toBe(2)
  // Later tests reuse the schema.
  await sql.query('analyze finished')
})

test('the server page lists what doctor finds', async () => {
  const { page } = await show()
  await page.getByText('No jobs yet').waitFor()
  await page.getByRole('link', { name: 'Server', exact: true }).click()
  const passed = page.locator('ul.passed li')
  await expect.poll(() => passed.count()).toBeGreaterThan(3)
})
