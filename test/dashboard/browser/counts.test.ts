import { defineJob, defineOutbox, defineStream, GiveUp, RateLimited, typed } from 'millrace'
import type { Mill } from 'millrace'
import type { Locator } from 'playwright-core'
import { expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const orders = defineStream('orders', { data: typed<number>() })
const hooks = defineOutbox('hooks', {
  queue: 'out',
  message: typed<number>(),
  key: () => 'acme',
  onDead: 'halt',
})

const textOf = async (locator: Locator): Promise<string> =>
  (await locator.innerText()).replaceAll(/\s+/g, ' ')

async function fillStream(mill: Mill): Promise<void> {
  await mill.streams.save(orders, 'search', 0)
  await mill.publishMany(
    orders,
    Array.from({ length: 12_000 }, (_, data) => ({ data })),
  )
}

async function haltKey(mill: Mill): Promise<void> {
  for (const n of [1, 2]) await mill.send(hooks, n)
  await using worker = mill.worker().deliver(hooks, () => Promise.reject(new GiveUp('refused')))
  await worker.start()
  await until(async () => (await mill.outboxes.halted()).length === 1)
}

test('the lag of a consumer is exact, or shown as a bound', async () => {
  const { page } = await show({ at: '/streams', fill: fillStream })
  expect(await textOf(page.locator('td.behind'))).toMatch(/^(10,000\+|12,000)$/)
})

test('a link to the runs with the same error opens that error', async () => {
  const mail = defineJob('mail', { input: typed<string>() })
  let rare = ''
  const { page, go } = await show({
    at: '/locks',
    async fill(mill) {
      for (const error of ['often', 'often', 'often', 'rarely', 'rarely'])
        rare = (await mill.enqueue(mail, error)).id
      await using worker = mill.worker().handle(mail, (text) => Promise.reject(new GiveUp(text)))
      await worker.start()
      await until(async () => (await mill.jobs.count({ state: 'dead' })).value === 5)
      // The job page has the link only once the worker has written its counts.
      await until(async () => (await mill.jobs.rates({ last: '1h' })).kinds.length === 1)
    },
  })
  const opened = page.locator('.failures .detail pre')
  await go(`/jobs/${rare}`)
  await page.getByRole('link', { name: '2 runs of this kind' }).click()
  expect(await textOf(opened)).toContain('GiveUp: rarely')
  expect(page.url()).not.toContain('rarely')

  await go('/')
  await page.locator('.causes li', { hasText: 'rarely' }).getByRole('link').click()
  expect(await textOf(opened)).toContain('GiveUp: rarely')

  await go('/failures?kind=mail&error=0123456789ab')
  await page.getByText('The error of the link is not among these failures.').waitFor()
  expect(await opened.count()).toBe(0)
})

test('a search for failures that ended early does not read as none', async () => {
  const { page } = await show({
    at: '/failures?kind=mail',
    fill: (mill) => mill.enqueue(defineJob('mail')),
  })
  await page.getByText('No run of mail failed').waitFor()
  await page.route('**/api/failures?*', async (route) => {
    const json = await (await route.fetch({ headers: {} })).json()
    await route.fulfill({ json: { ...json, isComplete: false } })
  })
  await page.reload()
  expect(await textOf(page.locator('main > .empty h2'))).toBe('Not searched that far')
})

test('the overview says why the jobs of a paused group, and rate-limited jobs, wait', async () => {
  const [sync, call] = [defineJob('sync', { queue: 'tenants' }), defineJob('call')]
  const { page } = await show({
    async fill(mill) {
      await mill.queues.pause('tenants', { group: 'acme' })
      for (let n = 0; n < 3; n += 1) await mill.enqueue(sync, undefined, { group: 'acme' })
      await mill.enqueueMany(call, [undefined, undefined])
      await mill
        .worker()
        .handle(sync, () => undefined)
        .handle(call, () => Promise.reject(new RateLimited('10m')))
        .start()
      await until(async () => (await mill.jobs.stats()).total.paused.value === 2)
    },
  })
  const row = (queue: string): Locator => page.locator('.queue-summary tr', { hasText: queue })
  expect(await textOf(row('tenants'))).toMatch(/Group paused 3 in paused groups sync 3 0 0 /)
  expect(await textOf(row('default'))).toMatch(/Waiting 2 paused by a handler call 0 2 0 /)
  expect(await textOf(page.locator('.sum > div').first())).not.toContain('none waiting')
})

test('the advice of a finding is on the stream, outbox or schedule that it links to', async () => {
  const { page, go, sql } = await show({
    at: '/locks',
    async fill(mill) {
      await haltKey(mill)
      await fillStream(mill)
      await mill.schedule('nightly', { every: '1h', kind: defineJob('report'), overlap: 'allow' })
    },
  })
  await sql.query("update schedules set next_fire_at = now() - interval '10 minutes'")
  for (const [link, advice] of [
    ['Open stream', 'millrace streams offsets'],
    ['Open outbox', 'millrace outboxes halted'],
    ['Open schedule', 'millrace work'],
  ] as const) {
    await go('/')
    await page.getByRole('link', { name: link }).click()
    await page.locator('.stopped-queues, dl.sum').first().waitFor({ state: 'detached' })
    await expect.poll(() => textOf(page.getByRole('main'))).toContain(advice)
  }
})

test('an outbox shows that its queue is paused, and Skip names its message and survives a refusal', async () => {
  const { mill, page } = await show({
    at: '/outboxes',
    async fill(mill) {
      await haltKey(mill)
      await mill.queues.pause('out')
    },
  })
  await page.getByRole('button', { name: 'Skip' }).click()
  expect(await textOf(page.getByRole('main'))).toContain('The queue out is paused')
  const dialog = page.getByRole('dialog')
  const id = (await mill.outboxes.halted())[0]?.id ?? ''
  expect(await textOf(dialog)).toContain(`${id} of hooks with the key acme`)
  await mill.jobs.retry(id)
  await page.getByText('No key is halted').waitFor()
  await dialog.getByLabel('Reason').fill('gone')
  const sent = page.waitForRequest('**/api/outboxes/skip')
  await dialog.getByRole('button', { name: 'Skip the message' }).click()
  expect((await sent).postDataJSON()).toMatchObject({ why: 'gone' })
  await dialog.getByText(`The message ${id} does not halt a key`).waitFor()
})

test('the header finds a stream that the page has not loaded, in any case', async () => {
  const { page } = await show({ fill: (mill) => mill.publish(orders, 1) })
  await page.getByRole('combobox', { name: 'Find' }).fill('ORDE')
  await page.getByRole('option', { name: 'Stream orders' }).click()
  await expect.poll(() => page.url()).toContain('?page=streams&id=orders')
})

test('long names leave all columns of the overview in view', async () => {
  const long = 'with-a-very-long-name-'.repeat(4)
  const { page } = await show({
    async fill(mill) {
      for (const n of [1, 2, 3]) await mill.enqueue(defineJob(`kind-${long}${n}`, { queue: long }))
    },
  })
  await page.locator('.queue-summary .kind-links').waitFor()
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: 900 })
    const frame = page.locator('.wide:has(.queue-summary)')
    expect(await frame.evaluate((each) => each.scrollWidth - each.clientWidth)).toBe(0)
  }
})
