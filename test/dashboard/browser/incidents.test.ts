import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'
import { openIncident } from './incident.ts'

const browser = useBrowser()

interface Order {
  readonly orderId: number
  readonly email: string
}

// The lease outlasts the steps of the clock.
const OPTIONS = { input: typed<Order>(), lease: '10m', retry: { failures: 1 } } as const
const ship = defineJob('ship-order', OPTIONS)
const receipt = defineJob('send-receipt', { ...OPTIONS, queue: 'mail' })

function orders(length: number, from = 4_700): Order[] {
  return Array.from({ length }, (_, at) => ({
    orderId: from + at,
    email: `c${from + at}@example.org`,
  }))
}

test('partner down: the address and the status are shown, and the dead jobs are retried', async () => {
  const incident = await openIncident(browser)
  const { mill, operator } = incident
  let isDown = true
  const worker = mill.worker().handle(ship, ({ orderId }) => {
    if (!isDown) return
    const error = new Error(`POST https://carrier.example/orders/${orderId} failed`)
    throw Object.assign(error, { status: 503 })
  })
  await worker.start()
  await mill.enqueueMany(ship, orders(60))
  await incident.untilCount({ state: 'dead' }, 60)
  await incident.expectFindings(/ship-order: 60 runs failed/)

  await operator.follow('Open failures')
  await operator.findsCause(/carrier\.example/, /503/, '60 jobs are dead.')
  isDown = false
  await operator.press('Retry 60 dead jobs')
  await operator.press('Retry 60 jobs')
  await operator.cures('60 jobs were retried.')
  await incident.untilCount({ state: 'completed' }, 60)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('bad deploy: one bug is one group, whose jobs are retried after the rollback', async () => {
  const incident = await openIncident(browser)
  const { mill, operator, page } = incident
  const broken = mill.worker().handle(receipt, ({ email }) => {
    throw new TypeError(
      `no template for ${email.replace(/\d/g, (digit) => 'abcdefghij'.charAt(+digit))}`,
    )
  })
  await broken.start()
  await mill.enqueueMany(receipt, orders(12))
  await incident.untilCount({ state: 'dead' }, 12)
  // `runs-fail` replaces `jobs-died` once the worker has written its counts.
  await incident.expectFindings(/send-receipt: 12 (jobs died|runs failed)/)

  await operator.follow('Open failures')
  await operator.findsCause(
    /TypeError: no template for/,
    /incidents\.test\.ts/,
    '12 jobs are dead.',
  )
  expect(await page.getByRole('button', { name: /no template/ }).count()).toBe(1)
  await broken.stop()
  await mill
    .worker()
    .handle(receipt, () => undefined)
    .start()
  await operator.press('Retry 12 dead jobs')
  await operator.press('Retry 12 jobs')
  await operator.cures('12 jobs were retried.')
  await incident.untilCount({ state: 'completed' }, 12)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('find order 4711: one search leads to its error, and the job is retried', async () => {
  const incident = await openIncident(browser)
  const { mill, operator, page } = incident
  const worker = mill.worker().handle(ship, ({ orderId }, run) => {
    if (orderId === 4711 && run.number === 1) throw new Error('the address has no postcode')
  })
  await worker.start()
  await mill.enqueueMany(ship, [...orders(100), ...orders(10, 47_110)])
  await incident.untilCount({ state: 'completed' }, 109)
  await incident.expectFindings(/ship-order: 1 job died/)

  await operator.search('orderId=4711')
  await page.getByText('1 job matches').waitFor()
  await operator.follow('ship-order', page.getByRole('table', { name: 'Jobs' }))
  await operator.findsCause(
    /^It has been dead/,
    /the address has no postcode/,
    /c4711@example\.org/,
  )
  await operator.press('Retry')
  await operator.cures('ship-order runs again.')
  await incident.untilCount({ state: 'completed' }, 110)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('hung handler: the log shows where it hangs, and the job is cancelled by force', async () => {
  const incident = await openIncident(browser)
  const { mill, operator, page } = incident
  using hung = gate()
  const worker = mill.worker().handle(ship, async ({ orderId }, run) => {
    run.log('waiting for the label printer')
    if (orderId === 4711) await hung.enter('')
  })
  await worker.start()
  await mill.enqueueMany(ship, orders(12))
  await incident.untilCount({ state: 'completed' }, 11)
  await incident.passMinutes(6)
  await incident.expectFindings(/ship-order: a job has been running for 6/)

  await operator.follow('Open job')
  await operator.findsCause('waiting for the label printer')
  await operator.press('Cancel')
  await operator.press('Cancel 1 job')
  await page
    .getByText(/Cancellation was requested/)
    .first()
    .waitFor()
  await operator.press('Force')
  await operator.press('Cancel 1 job')
  await operator.cures('1 job was cancelled.')
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('read a log: a nightly job died, its log says why, and it is retried', async () => {
  const incident = await openIncident(browser)
  const { mill, operator, page } = incident
  const feed = defineJob('import-feed', { lease: '10m', retry: { failures: 1 } })
  const worker = mill.worker().handle(feed, (_input, run) => {
    run.log('GET https://supplier.example/feed.csv with Authorization: Bearer s3cr3t-t0k3n')
    if (run.number > 1) return
    run.log('row 120 has no price')
    throw new Error('the import failed')
  })
  await worker.start()
  await mill.schedule('supplier-feed', { every: '1d', kind: feed })
  await mill.schedules.runNow('supplier-feed')
  await incident.untilCount({ state: 'dead' }, 1)
  await incident.expectFindings(/supplier-feed: .* died/)

  await operator.follow('Open job')
  await operator.findsCause('row 120 has no price')
  expect(await page.getByRole('log').innerText()).not.toContain('s3cr3t')
  await operator.press('Retry')
  await operator.cures('import-feed runs again.')
  await incident.untilCount({ state: 'completed' }, 1)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('stuck workflow: the list names the signal, and all workflows get it', async () => {
  const incident = await openIncident(browser)
  const { mill, operator } = incident
  const fulfil = defineJob('fulfil-order', { ...OPTIONS, signals: { packed: typed<unknown>() } })
  await mill
    .worker()
    .handle(fulfil, (_input, run) => run.waitFor('packed'))
    .start()
  const jobs = await mill.enqueueMany(fulfil, orders(9))
  await incident.untilCount({ waiting: 'suspended' }, 9)
  await incident.passMinutes(1 / 6)
  for (const { id } of jobs.slice(0, 6)) await mill.jobs.signal(fulfil, id, 'packed', true)
  await incident.untilCount({ state: 'completed' }, 6)
  await incident.passMinutes(16)
  await incident.expectFindings(/fulfil-order: 3 workflows have waited for a signal/)

  await operator.follow('Show suspended jobs')
  await operator.findsCause(/packed/)
  await operator.press('Select all matching jobs')
  await operator.press('Signal')
  await operator.press('Signal 3 jobs')
  await operator.cures('3 jobs were signalled.')
  await incident.untilCount({ state: 'completed' }, 9)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('blocked event loop: the job names the worker that was blocked, and is cancelled', async () => {
  const incident = await openIncident(browser)
  const { mill, operator, clock } = incident
  const render = defineJob('render-pdf', {
    lease: '6s',
    retry: { backoff: { type: 'fixed', base: '1h' } },
  })
  // The clock of this process stands still while it is blocked.
  await using blocked = await manualSetup({ schema: incident.schema })
  using running = gate()
  await mill.enqueue(render)
  const worker = blocked.mill.worker().handle(render, () => running.enter(''))
  await worker.start()
  await until(() => running.now)
  clock.advance(12_000)
  await mill
    .worker()
    .handle(ship, () => undefined)
    .start()
  await incident.untilCount({ state: 'pending' }, 1)
  blocked.clock.leap(clock.now() - blocked.clock.now())
  running.open()
  await until(async () => (await mill.workers.list()).some(({ lastStall }) => lastStall))
  await worker.stop()
  await incident.expectFindings(/event loop was blocked/)

  await operator.follow('Open job')
  await operator.findsCause(/The event loop of that worker was blocked/)
  await operator.press('Cancel')
  await operator.press('Cancel 1 job')
  await operator.cures(/was cancelled/)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('leftover schedule: no worker knows its kind, and it is removed with its jobs', async () => {
  const incident = await openIncident(browser)
  const { mill, operator } = incident
  await mill
    .worker()
    .handle(ship, () => undefined)
    .start()
  await mill.schedule('old-digest', {
    every: '2m',
    kind: defineJob('send-digest'),
    overlap: 'allow',
  })
  await incident.passMinutes(12)
  await incident.expectFindings(/old-digest: .*send-digest/)

  await operator.follow('Open schedule')
  await operator.press('Remove')
  await operator.findsCause('No live worker handles its kind')
  await operator.press('Remove schedule')
  await operator.cures(/The schedule old-digest was removed\. \d+ waiting jobs? w/)
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
})

test('erase a person: all their jobs are deleted, and the audit log does not name them', async () => {
  const incident = await openIncident(browser)
  const { mill, operator, page } = incident
  const email = 'c4711@example.org'
  await mill
    .worker()
    .handle(ship, () => undefined)
    .handle(receipt, (order) => {
      if (order.email === email) throw new Error(`${email} has no mailbox`)
    })
    .start()
  await mill.enqueueMany(ship, orders(20))
  await mill.enqueueMany(receipt, orders(20))
  await mill.enqueueMany(receipt, orders(20), { delay: '7d' })
  await incident.untilCount({ state: 'completed' }, 39)
  await incident.expectFindings(/send-receipt: 1 job died/)

  await operator.search(email)
  await operator.findsCause('3 jobs match')
  await operator.press('Select all matching jobs')
  await operator.press('Delete')
  await operator.press('Delete 3 jobs')
  await operator.cures('No matching job remains.')
  await incident.untilCount({}, 57)
  expect(await collect(mill.jobs.list({ input: { email } }))).toEqual([])
  expect(await incident.headlineAfter5Minutes()).toBe('No problems detected')
  await operator.follow('Audit log')
  await page.getByRole('row', { name: /ada deleted 3 jobs/ }).waitFor()
  expect(await page.locator('main').innerText()).not.toContain('4711')
})
