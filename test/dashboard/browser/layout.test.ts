import { defineJob, RateLimited } from 'millrace'
import { expect, test } from 'vitest'
import { insertCounts } from '../../support/minute-counts.ts'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'
import { openIncident } from './incident.ts'
import { charge, fail, orders } from './shop.ts'

const browser = useBrowser()
const { show } = browser

test('a notice closes by itself, but not while it has the focus', async () => {
  const { page } = await show({
    at: '/queues/billing',
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await page.clock.install()
  await page.reload()
  await page.getByRole('button', { name: 'Pause queue' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Pause queue' }).click()
  const notice = page.locator('.notice')
  await notice.getByRole('button', { name: 'Close' }).focus()
  await page.clock.runFor(60_000)
  expect(await notice.innerText()).toContain('The queue billing was paused.')

  await page.getByRole('main').focus()
  await expect
    .poll(async () => {
      await page.clock.runFor(20_000)
      return notice.count()
    })
    .toBe(0)
})

test('the overview has one row for each queue, with its status, and names those that are stopped', async () => {
  const { page } = await show({
    async fill(mill) {
      await mill.enqueue(defineJob('welcome', { queue: 'mail' }))
      await mill.enqueue(defineJob('receipt', { queue: 'mail' }))
      await mill.enqueue(defineJob('report', { queue: 'reports' }), undefined, { delay: '1h' })
      await mill.queues.pause('imports')
      const limited = defineJob('charge', { queue: 'payments' })
      await mill.enqueue(limited)
      await mill
        .worker()
        .handle(limited, () => Promise.reject(new RateLimited('10m')))
        .start()
      await until(async () => (await mill.queues.list()).some(({ limits }) => limits?.heldUntil))
    },
  })
  const rows = page.getByRole('table', { name: 'Queues' }).locator('tbody tr')
  await expect
    .poll(async () => (await rows.allInnerTexts()).map((row) => row.replaceAll(/\s+/g, ' ')))
    .toEqual([
      expect.stringMatching(/^imports Paused 0/),
      expect.stringMatching(/^mail No worker 2 without a worker receipt ?welcome 2 /),
      expect.stringMatching(/^payments .*On hold 1 paused by a handler charge /),
      expect.stringMatching(/^reports Waiting 1 scheduled report 0 1 /),
    ])
  const lines = await page.locator('.stopped-queues p').allTextContents()
  expect(lines).toEqual(['1 queue is paused:imports', '1 queue is on hold:payments'])
})

test('the queues come before the charts, and a kind whose arrivals have stopped is marked', async () => {
  const { page, sql, go } = await show({ at: '/locks' })
  await insertCounts(sql, Date.now(), [
    { kind: 'busy', queue: 'shop', ago: [50, -5], enqueued: 900, completed: 900 },
    { kind: 'order', queue: 'shop', ago: [50, 10], enqueued: 30, completed: 30 },
  ])
  await go('/')
  const row = page.getByRole('row', { name: 'of which order' })
  await row.getByText('(was 30)').waitFor()
  expect(await row.locator('mark').innerText()).toBe('↓ 0')
  await page.getByRole('region', { name: 'Run time chart' }).getByText('Median').waitFor()
  expect((await page.locator('main h2').allInnerTexts()).slice(0, 2)).toEqual(['Queues', 'Charts'])
})

test('a kind whose only run failed is shown as failing', async () => {
  const incident = await openIncident(browser)
  await incident.mill.enqueueMany(charge, orders(1))
  await fail(incident.mill, 1, 'card declined')
  await incident.passMinutes(1 / 6)
  await until(async () => (await incident.mill.jobs.totals())[0]?.failed === 1)
  await incident.expectFindings(/1 job died/)
  await incident.operator.follow('Queues')
  const cell = incident.page.getByRole('cell', { name: '100 %' })
  expect(await cell.getAttribute('class')).toContain('dead')
})

test('each empty page says what would fill it', async () => {
  const { page, go } = await show()
  const headings = {
    '': 'No jobs yet',
    failures: 'No failures',
    queues: 'No queues yet',
    workers: 'No workers',
    schedules: 'No schedules',
    streams: 'No streams yet',
    locks: 'No lock is held',
    outboxes: 'No messages are waiting',
  }
  for (const [name, heading] of Object.entries(headings)) {
    await go(`/${name}`)
    await expect.poll(() => page.locator('main > .empty h2').innerText()).toBe(heading)
  }
})

test('a queue is listed once, although one of its kinds has no jobs left', async () => {
  const incident = await openIncident(browser)
  const { mill, page } = incident
  const [done, later] = [defineJob('done', { queue: 'a' }), { delay: '1h' } as const]
  await mill.enqueue(done)
  for (const job of await mill.claim({ kinds: [done] })) await job.complete()
  await mill.enqueue(defineJob('waits', { queue: 'a' }), undefined, later)
  await mill.enqueue(defineJob('waits', { queue: 'b' }), undefined, later)
  await incident.passMinutes(1 / 6)
  await until(async () => (await mill.jobs.totals()).some(({ completed }) => completed === 1))
  await incident.expectFindings()
  await incident.operator.follow('Queues')
  await page.getByRole('heading', { name: 'Queues', level: 1 }).waitFor()
  await page.getByRole('link', { name: 'done', exact: true }).waitFor()
  expect(await page.getByRole('rowheader').allInnerTexts()).toEqual(['a', 'b'])
})
