import axe from 'axe-core'
import { defineJob } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import { HOSTILE } from './hostile.ts'
import { openIncident } from './incident.ts'

const browser = useBrowser()
const { show } = browser

/** A dead job, a schedule whose job died, and a run that hangs. Each has a kind that begins with the name. */
async function breakThings(mill: Mill, name: string): Promise<string> {
  const kindOf = (what: string) =>
    defineJob(`${name.slice(0, 190)} ${what}`, { retry: { failures: 1 } })
  const [dies, nightly, hangs] = [kindOf('dies'), kindOf('nightly'), kindOf('hangs')]
  await mill.enqueue(dies)
  await mill.schedule(name, { every: '1d', kind: nightly })
  await mill.schedules.runNow(name)
  for (const job of await mill.claim({ kinds: [dies, nightly], limit: 2 }))
    await job.fail(new Error('no account'))
  const { id } = await mill.enqueue(hangs)
  await mill.claim({ kinds: [hangs], lease: '1h' })
  await using other = await setup()
  const { rows } = await other.sql.query(
    `select schemaname from pg_tables where tablename = 'leases'`,
  )
  for (const { schemaname } of rows)
    await other.sql.query(
      `update ${schemaname}.leases set started_at = now() - interval '1 day' where job_id = $1`,
      [id],
    )
  return id
}

test('the findings stay while the overview cannot be read, with the cause first and no code', async () => {
  const { page } = await show({ fill: (mill) => breakThings(mill, 'feed') })
  const error = { code: 'DATABASE', message: 'the database took too long to respond' }
  await page.route('**/api/overview*', (route) => route.fulfill({ status: 503, json: { error } }))
  await page.route('**/api/attention', async (route) => {
    const json = await (await route.fetch()).json()
    const cause = { kind: 'order', message: 'order has 7 of 8 slots.' }
    json.findings.push({ ...json.findings[0], rule: 'workers-full', subject: 'mail', cause })
    await route.fulfill({ json })
  })
  await page.reload()

  await page.getByText('could not be read. These findings are up to date.').waitFor()
  const lines = await page.locator('.findings li').allInnerTexts()
  expect(lines.slice(3)).toEqual([
    expect.stringContaining('order has 7 of 8 slots.'),
    expect.stringContaining('mail'),
  ])
  expect(await page.locator('main').innerText()).not.toContain('DATABASE')
})

test('each finding links to its cause, also with the keyboard', async () => {
  let hung = ''
  const opened = await show({ fill: async (mill) => (hung = await breakThings(mill, 'feed')) })
  const { page } = opened
  const follow = async (finding: string, name: string): Promise<void> => {
    await opened.go('/')
    await page.locator('.findings li', { hasText: finding }).getByRole('link', { name }).focus()
    await page.keyboard.press('Enter')
  }
  await page.getByText('3 things need attention').waitFor()

  await follow('feed hangs', 'Open job')
  await expect.poll(() => page.url()).toContain(`?page=jobs&id=${hung}`)
  await follow('feed dies', 'Open failures')
  await page.getByRole('table', { name: 'Failures' }).getByText('no account').first().waitFor()
  expect(page.url()).toContain('last=1d')
  await follow('feed dies', 'Show dead jobs')
  await page.getByText('1 job matches').waitFor()
  await follow('of this schedule died', 'Open schedule')
  await page.getByRole('button', { name: 'feed', expanded: true }).waitFor()
})

test('the pages of a finding leave out a job that died weeks before', async () => {
  const incident = await openIncident(browser)
  const { mill, clock, page } = incident
  const charge = defineJob('charge')
  for (const days of [21, 0]) {
    await mill.enqueue(charge)
    for (const job of await mill.claim({ kinds: [charge] })) await job.fail(new Error('declined'))
    clock.leap(days * 86_400_000)
  }
  await incident.expectFindings(/1 job died/)
  await page.getByRole('link', { name: 'Show dead jobs' }).click()
  await page.getByText('1 job matches').waitFor()
  await page.goBack()
  await page.getByRole('link', { name: 'Open failures' }).click()
  await page.getByRole('button', { name: 'Retry 1 dead job' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Retry 1 job' }).click()
  await expect.poll(() => mill.jobs.count({ state: 'pending' })).toMatchObject({ value: 1 })
})

test('a viewer reads findings about hostile names on a phone', async () => {
  const opened = await show({
    access: () => 'view',
    browser: { viewport: { width: 375, height: 800 } },
    async fill(mill) {
      for (const name of HOSTILE) await breakThings(mill, name)
    },
  })
  const { page } = opened
  await page.getByText(`${3 * HOSTILE.length} things need attention`).waitFor()
  await page.evaluate(axe.source)
  expect(await findProblems(page)).toEqual([])
})

test('a worker that has stopped is listed apart, and is not called lost', async () => {
  const { page } = await show({
    at: '/workers',
    async fill(mill) {
      const worker = mill.worker().handle(defineJob('mail'), () => undefined)
      await worker.start()
      await until(async () => (await mill.workers.list()).length)
      await worker.stop()
    },
  })
  await page.getByRole('table', { name: 'Stopped workers' }).waitFor()
  await page.getByText('No live worker').waitFor()
  expect(await page.getByRole('table').getByText('lost').count()).toBe(0)
})

test('a worker whose lease has expired is marked as unresponsive', async () => {
  const { mill, sql, page, go } = await show()
  const mail = defineJob('mail')
  await mill.enqueue(mail)
  await mill.claim({ kinds: [mail] })
  await sql.query(`
    update leases set started_at = now() - interval '1 minute', lease_ends_at = now() - interval '1 second';
    insert into workers select worker, now(), now() - interval '5 seconds', 10, 1, '{"*":null}', '{}' from leases`)
  await go('/workers')
  await page.getByRole('table', { name: 'Workers' }).getByText('unresponsive').waitFor()
  await page.evaluate(axe.source)
  expect(await findProblems(page)).toEqual([])
})
