import axe from 'axe-core'
import { defineJob, typed } from 'millrace'
import type { Mill } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { until } from '../../support/until.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import { HOSTILE } from './hostile.ts'
import { charge, fail, orders } from './shop.ts'

const { show, onCleanup } = useBrowser()

const approval = defineJob('approval', { signals: { approved: typed<unknown>() } })

function button(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole('button', { name, exact: true })
}

async function count(mill: Mill, filter: Parameters<Mill['jobs']['count']>[0]): Promise<number> {
  return (await mill.jobs.count(filter)).value
}

async function suspendApprovals(mill: Mill, jobs: number): Promise<void> {
  const worker = mill.worker().handle(approval, (_input, run) => run.waitFor('approved'))
  await worker.start()
  for (let job = 0; job < jobs; job += 1) await mill.enqueue(approval)
  await until(async () => (await count(mill, { waiting: 'suspended' })) === jobs)
}

test('a job is enqueued by keyboard, once although the first response is lost', async () => {
  const { mill, page } = await show({
    at: '/jobs',
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await button(page, 'Enqueue a job').waitFor()
  await page.keyboard.press('n')
  await page.getByRole('dialog').waitFor()
  await page.keyboard.type('charge-card')
  await page.getByText('the newest job of this kind').waitFor()
  await page.getByText('No live worker handles this kind.').waitFor()
  await page.keyboard.press('Tab')
  await page.keyboard.type('{"order":')
  await expect.poll(() => button(page, 'Enqueue').isDisabled()).toBe(true)
  await page.keyboard.type('"ord_7"}')
  await page.getByLabel('Priority').selectOption('2')
  await page.getByLabel('Delay').fill('soon')
  await page.keyboard.press('Enter')
  await page.getByRole('alert').getByText('soon').waitFor()
  await page.getByLabel('Delay').fill('1h')
  await page.route('**/api/jobs/enqueue', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  })
  await page.keyboard.press('Enter')
  await page.getByRole('alert').getByText('not responding').waitFor()
  await button(page, 'Enqueue').dblclick()
  await page.getByText('this job exists already').waitFor()
  expect(await collect(mill.jobs.list({ waiting: 'scheduled' }))).toMatchObject([
    { queue: 'billing', priority: 2, failureLimit: 1, input: { order: 'ord_7' } },
  ])
})

test('all jobs of a kind are deleted in three clicks, with Stop and Continue, and no newer ones', async () => {
  const { mill, page, go } = await show({
    at: '/jobs?kind=charge-card',
    fill: (mill) => mill.enqueueMany(charge, orders(2_000)),
    as(mill) {
      const remove: typeof mill.jobs.remove = (which, options) =>
        mill.jobs.remove(which, { ...options, within: 1 })
      return Object.create(mill, { jobs: { value: { ...mill.jobs, remove } } })
    },
  })
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Delete').click()
  await button(page, 'Delete 2,000 jobs').waitFor()
  await mill.enqueueMany(charge, orders(3))
  using held = gate()
  let steps = 0
  await page.route('**/api/jobs/remove', async (route) => {
    if ((steps += 1) === 2) await held.enter('step 2')
    await route.continue()
  })
  await button(page, 'Delete 2,000 jobs').dblclick()
  await until(() => held.now === 1)
  await button(page, 'Stop').click()
  held.open()
  await page.getByText('Stopped before the end.').waitFor()
  expect(await count(mill, {})).toBeGreaterThan(3)
  await button(page, 'Continue').click()
  await page.getByText('2,000 jobs were deleted.').waitFor()
  await page.getByText('3 matching jobs remain.').waitFor()
  await button(page, 'Delete the rest').click()
  await button(page, 'Delete 3 jobs').click()
  await page.getByText('No matching job remains.').waitFor()
  await button(page.getByRole('dialog'), 'Close').click()
  await go('/audit')
  expect(await page.getByRole('cell', { name: /^deleted/ }).allInnerTexts()).toEqual([
    'deleted 3 jobs of kind charge-card',
    'deleted 2,000 jobs of kind charge-card',
  ])
})

test('erasing by a search reports the running job that remains, and what was not searched', async () => {
  const { mill, page } = await show({
    at: '/jobs',
    async fill(mill) {
      const inputs = ['ada', 'ada', 'grace'].map((order) => ({ order, amount: 1 }))
      await mill.enqueueMany(charge, inputs)
      await mill.claim({ kinds: [charge] })
    },
  })
  await page.getByRole('main').getByRole('searchbox').first().fill('ada')
  await page.keyboard.press('Enter')
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Delete').click()
  await page.getByText('1 job is running. Running jobs are not deleted.').waitFor()
  await button(page, 'Delete 2 jobs').click()
  await page.getByText('1 job was deleted. 1 did not change.').waitFor()
  await page.getByText('1 matching job remains. 1 job is running.').waitFor()
  await page.getByText('only inputs and keys were searched').waitFor()
  expect(await count(mill, {})).toBe(2)
})

test('a failure group and a single job are deleted, and the dialog outlives their rows', async () => {
  const { mill, page, go } = await show({
    at: '/failures',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(3))
      await fail(mill, 2, 'card declined')
    },
  })
  await button(page, 'Delete dead jobs').click()
  await button(page, 'Delete 2 jobs').click()
  await page.getByText('No failures').waitFor()
  await page.getByText('No matching job remains.').waitFor()
  await page.keyboard.press('Escape')
  const [job] = await collect(mill.jobs.list())
  await go(`/jobs/${job?.id}`)
  await button(page, 'Delete').click()
  await button(page, 'Delete 1 job').click()
  await page.getByRole('heading', { name: 'Jobs', exact: true }).waitFor()
  expect(await count(mill, {})).toBe(0)
})

test('without allowDelete no deletion is offered', async () => {
  const { page } = await show({
    at: '/jobs?kind=charge-card',
    allowDelete: false,
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Cancel').waitFor()
  expect(await button(page, 'Delete').count()).toBe(0)
})

test('undoing a cancel restores the due times, and leaves jobs that were cancelled before', async () => {
  const at = new Date('2099-01-01T00:00:00Z')
  const { mill, page, go } = await show()
  const [first, second] = await mill.enqueueMany(charge, orders(3), { at })
  await mill.jobs.cancel(first?.id ?? '')
  await go('/jobs?kind=charge-card')
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Cancel').click()
  await button(page, 'Cancel 2 jobs').click()
  await button(page, 'Retry them').click()
  await button(page, 'Retry 2 jobs').click()
  await page.getByText('2 jobs were retried.').waitFor()
  await page.keyboard.press('Escape')
  await go(`/jobs/${second?.id}`)
  await button(page, 'Cancel').click()
  await button(page, 'Undo').click()
  await page.getByText('is due as before').waitFor()
  expect(await collect(mill.jobs.list({ state: 'pending' }))).toMatchObject([
    { dueAt: at },
    { dueAt: at },
  ])
})

test('an action that would affect no job has no button', async () => {
  const { page } = await show({
    at: '/jobs?kind=charge-card',
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await page.getByRole('checkbox').check()
  await button(page, 'Cancel').waitFor()
  expect(await button(page, 'Retry').count()).toBe(0)
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Retry').click()
  await page.getByText('No selected job is dead or cancelled.').waitFor()
  expect(await page.getByRole('dialog').getByRole('button').allInnerTexts()).toEqual(['Close'])
})

test('stuck workflows are signalled by keyboard, with the name that they wait for', async () => {
  const { mill, page } = await show({
    at: '/jobs?state=suspended',
    fill: (mill) => suspendApprovals(mill, 3),
  })
  await page.getByRole('checkbox').first().waitFor()
  await page.keyboard.press('a')
  await button(page, 'Signal').waitFor()
  await page.keyboard.press('s')
  await button(page, 'Signal 3 jobs').waitFor()
  await page.keyboard.press('Enter')
  await page.getByText('3 jobs were signalled.').waitFor()
  await until(async () => (await count(mill, { state: 'completed' })) === 3)
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
})

test('a retry discards a signal with bad data, so that the workflow waits again', async () => {
  const { mill, page, go } = await show()
  const strict = defineJob('strict', { signals: { go: typed<string>() }, retry: { failures: 1 } })
  const worker = mill
    .worker()
    .handle(strict, async (_input, run) => JSON.parse(await run.waitFor('go')))
  await worker.start()
  const { id } = await mill.enqueue(strict)
  await mill.signal(strict, id, 'go', 'not JSON')
  await mill.jobs.wait(id)
  await go(`/jobs/${id}`)
  await button(page, 'Retry from here').click()
  await page.getByText('Options', { exact: true }).click()
  await page.getByLabel('Discard the signals').check()
  await button(page, 'Retry 1 job').click()
  await until(async () => (await count(mill, { waiting: 'suspended' })) === 1)
  expect(await collect(mill.jobs.signals(id))).toEqual([])
})

test('a leftover schedule is removed together with its waiting jobs', async () => {
  const { mill, page } = await show({
    at: '/schedules/nightly',
    async fill(mill) {
      await mill.schedule('nightly', { every: '1d', kind: approval })
      await mill.schedules.runNow('nightly')
      await mill.enqueue(approval)
    },
  })
  await button(page, 'Remove').click()
  await page.getByText('No live worker handles its kind').waitFor()
  await page.getByLabel('Cancel its waiting jobs (now 1 job)').waitFor()
  await button(page, 'Remove schedule').click()
  await page.getByText('The schedule nightly was removed. 1 waiting job was cancelled.').waitFor()
  expect([await mill.schedules.list(), await count(mill, { state: 'pending' })]).toEqual([[], 1])
})

test('all queues are paused, and resumed without one that was paused before', async () => {
  const { mill, page } = await show({
    at: '/queues',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(2))
      await mill.queues.pause('mail')
    },
  })
  await button(page, 'Pause all queues').click()
  await page.getByText('2 due jobs will wait').waitFor()
  await button(page, 'Pause 1 queue').click()
  await button(page, 'Resume all queues').click()
  await button(page, 'Resume 1 queue').click()
  await page.getByText('1 queue was resumed.').waitFor()
  expect((await mill.queues.list()).filter(({ paused }) => paused)).toMatchObject([
    { queue: 'mail' },
  ])
})

test('workers are filtered while typing, and the text stays out of the address', async () => {
  const { page } = await show({
    at: '/workers',
    async fill(mill) {
      await mill
        .worker()
        .handle(approval, () => undefined)
        .start()
      await mill
        .worker()
        .handle(charge, () => undefined)
        .start()
    },
  })
  await page.getByLabel('Name contains').pressSequentially('billing')
  await page.getByText('1 of 2 workers matches.').waitFor()
  await page.getByLabel('Status').selectOption('lost')
  await page.getByText('0 of 2 workers match.').waitFor()
  expect(page.url()).toMatch(/\?page=workers&status=lost&hidden=name$/)
})

test('a read-only viewer reads the audit log, and has none of these actions', async () => {
  const { page, go } = await show({
    access: () => 'view',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(2))
      await fail(mill, 1, 'card declined')
      await mill.schedule('nightly', { every: '1d', kind: approval })
      await mill.schedules.pause('nightly', { by: 'ada', why: 'too loud' })
    },
  })
  const actions = page.getByRole('button', { name: /enqueue|delete|remove|select all|all queues/i })
  for (const fragment of [
    'jobs?kind=charge-card',
    'failures',
    'queues',
    'schedules/nightly',
    'audit',
  ]) {
    await go(`/${fragment}`)
    await page.getByText('Read-only').waitFor()
    expect([fragment, ...(await actions.allInnerTexts())]).toEqual([fragment])
  }
  await page.getByRole('row', { name: 'ada paused the schedule nightly too loud' }).waitFor()
})

test.each([360, 1280])(
  'hostile text stays text in each dialog, at a width of %d',
  async (width) => {
    const name = `${HOSTILE[1]}${HOSTILE[2]}${'w'.repeat(100)}`
    const kind = defineJob(name, { queue: name, signals: { [name]: typed<unknown>() } })
    const { page, go } = await show({
      access: () => ({ level: 'operate', by: name }),
      browser: { viewport: { width, height: 800 } },
      async fill(mill) {
        const worker = mill.worker().handle(kind, (_input, run) => run.waitFor(name))
        onCleanup(() => worker.stop())
        await worker.start()
        await mill.enqueue(kind)
        await until(async () => (await count(mill, { waiting: 'suspended' })) === 1)
        await mill.schedule(name, { every: '1d', kind })
        await mill.queues.pause(`${name}2`, { by: name, why: name, group: name })
        await mill.decisions.record({ what: 'retry-jobs', kind: name }, async () => ({
          applied: 1,
        }))
      },
    })
    await page.evaluate(axe.source)
    const encoded = encodeURIComponent(name)
    const list = `/jobs?kind=${encoded}`
    const cases: readonly (readonly [fragment: string, clicks: readonly string[], text: string])[] =
      [
        [list, ['Enqueue a job'], 'workers declare'],
        [list, ['Select all matching jobs', 'Signal'], 'Signal 1 job'],
        [list, ['Select all matching jobs', 'Delete'], 'Delete 1 job'],
        [`/schedules/${encoded}`, ['Remove'], 'now 0 jobs'],
        [`/schedules/${encoded}`, ['Pause'], 'Pause schedule'],
        ['/queues', ['Pause all queues'], 'will wait'],
        [`/workers?kind=${encoded}`, [], 'Clear all'],
        ['/audit', [], 'of kind'],
      ]
    for (const [fragment, clicks, text] of cases) {
      await go(fragment)
      for (const label of clicks) await button(page, label).click()
      await page.getByText(text).first().waitFor()
      const isWide = await page.evaluate(
        "[...document.querySelectorAll('dialog')].some((each) => each.scrollWidth > each.clientWidth)",
      )
      expect([text, isWide, ...(await findProblems(page))]).toEqual([text, false])
      if (clicks.length > 0) await button(page.getByRole('dialog'), 'Close').click()
    }
  },
)
