import axe from 'axe-core'
import { defineJob } from 'millrace'
import type { Mill, Run } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { DUPLICATE, knexError, MISSING, prismaError } from '../../support/query-errors.ts'
import { until } from '../../support/until.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import { HOSTILE } from './hostile.ts'

const { show, onCleanup } = useBrowser()
const feed = defineJob('import-feed', { retry: { failures: 1 } })

/** A run that ignores its signal, and ends when the test says so. */
async function startRun(mill: Mill): Promise<{ run: Run; end: () => void }> {
  const started = new Promise<{ run: Run; end: () => void }>((resolve) => {
    const worker = mill
      .worker()
      .handle(feed, (_input, run) => new Promise<void>((end) => resolve({ run, end })))
    void worker.start()
  })
  await mill.enqueue(feed)
  onCleanup((await started).end)
  return started
}

async function write(mill: Mill, run: Run, lines: readonly string[]): Promise<void> {
  for (const line of lines) run.log(line)
  await until(async () => (await collect(mill.jobs.log(run.id))).at(-1)?.text === lines.at(-1))
}

async function die(mill: Mill, error: Error): Promise<string> {
  const { id } = await mill.enqueue(feed)
  const [handle] = await mill.claim({ kinds: [feed] })
  await handle?.fail(error)
  return id
}

const numbered = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, at) => `line ${from + at}`)

test('the log follows a run without gaps, and the keyboard reaches its earlier lines', async () => {
  const { mill, page, go } = await show()
  const { run, end } = await startRun(mill)
  await write(mill, run, numbered(0, 80))
  await go(`/jobs/${run.id}`)
  const log = page.getByRole('log')
  const lines = (): Promise<string[]> => log.locator('bdi').allTextContents()
  const isAtEnd = (): Promise<boolean> =>
    log.evaluate((box) => box.scrollHeight - box.scrollTop - box.clientHeight < 5)
  await expect.poll(lines).toEqual(numbered(30, 80))
  await log.getByText('Run 1').waitFor({ state: 'attached' })

  await write(mill, run, numbered(80, 200))
  run.progress(3, 4, 'reading prices')
  await expect.poll(lines).toEqual(numbered(30, 200))
  await expect.poll(isAtEnd).toBe(true)
  await page.getByText('reading prices').waitFor()

  await page.getByRole('button', { name: 'Show earlier lines' }).press('Enter')
  await expect.poll(lines).toEqual(numbered(0, 200))
  await write(mill, run, ['line 200'])
  await expect.poll(lines).toEqual(numbered(0, 201))
  expect(await isAtEnd()).toBe(false)
  await page.getByRole('button', { name: 'Go to the end' }).press('Enter')
  await expect.poll(isAtEnd).toBe(true)
  expect(await page.locator(':focus').getAttribute('role')).toBe('log')

  run.log('line 201')
  end()
  await expect.poll(lines).toEqual(numbered(0, 202))
})

test('a read-only viewer sees the progress, and neither its message nor the log', async () => {
  const { mill, page, go } = await show({ access: () => 'view' })
  const { run } = await startRun(mill)
  run.progress(3, 4, 'patient Ada')
  await write(mill, run, ['patient Ada'])
  await go(`/jobs/${run.id}`)
  await page.getByText('3 of 4 done').waitFor()
  await page.getByText('You do not have permission to see inputs, results and logs.').waitFor()
  expect(await page.locator('body').innerText()).not.toContain('Ada')
})

test('hostile logs, messages, codes and causes stay text, also on a phone', async () => {
  const { mill, page, go } = await show()
  const cause = HOSTILE.slice(0, 5).reduce<Error | undefined>(
    (inner, text) => Object.assign(new Error(text, { cause: inner }), { name: text, code: text }),
    undefined,
  )
  const dead = await die(
    mill,
    Object.assign(new Error(HOSTILE.join('\n'), { cause }), { status: 503 }),
  )
  const { run } = await startRun(mill)
  run.progress(1, 2, HOSTILE.join(''))
  await write(mill, run, [...numbered(0, 50), ...HOSTILE])
  await page.evaluate(axe.source)
  for (const [fragment, part] of [
    [`/jobs/${run.id}`, '.progress-message'],
    [`/jobs/${dead}`, '.last-error'],
    ['/failures', '.error-field'],
  ] as const) {
    await go(fragment)
    await page.locator(part).first().waitFor()
    for (const width of [1280, 375]) {
      await page.setViewportSize({ width, height: 800 })
      expect(await findProblems(page), `${fragment} at ${width}`).toEqual([])
    }
  }
  expect(await page.evaluate(() => 'hacked' in globalThis)).toBe(false)
})

test('the summary and the run have the status, the code and the causes of an error', async () => {
  const { mill, page, go } = await show()
  const cause = Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' })
  const id = await die(
    mill,
    Object.assign(new Error('no reply', { cause }), { status: 503, code: 'UPSTREAM' }),
  )
  await go(`/jobs/${id}`)
  for (const part of [
    page.getByRole('group', { name: 'Last error' }),
    page.getByRole('listitem').filter({ hasText: 'Run 1' }),
  ]) {
    for (const text of [
      'status 503',
      'code UPSTREAM',
      'Caused by Error: socket hang up code ECONNRESET',
    ]) {
      await expect.poll(() => part.getByText(text).isVisible()).toBe(true)
    }
  }
})

test('groups that differ only in their status are retried separately', async () => {
  const { mill, page, go } = await show()
  for (const status of [503, 503, 401])
    await die(mill, Object.assign(new Error('refused'), { status }))
  await go('/failures')
  await page.getByRole('button', { name: /status 401/ }).click()
  await page.getByRole('button', { name: 'Retry 1 dead job' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Retry 1 job' }).click()
  await expect
    .poll(async () => (await collect(mill.jobs.dead())).map(({ error }) => error?.status))
    .toEqual([503, 503])
})

test('a cancel of a job that goes on running is shown as a request', async () => {
  const { mill, page, go } = await show()
  const { run } = await startRun(mill)
  await go(`/jobs/${run.id}`)
  await page.getByRole('button', { name: 'Cancel', exact: true }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Cancel 1 job' }).click()
  await page
    .getByText(/Cancellation was requested .* ago, but the handler has not stopped yet/)
    .waitFor()
  expect(await page.getByText('was cancelled').count()).toBe(0)
})

test('a very long run, an expired lease and lost runs are named with their worker', async () => {
  const { mill, sql, page, go } = await show({ access: () => 'view' })
  const { id } = await mill.enqueue(feed)
  await mill.claim({ kinds: [feed] })
  await sql.query(
    `update leases set worker = 'web-2', run = 3, started_at = now() - interval '2 hours'`,
  )
  await sql.query(
    `insert into journal (job_id, at, started_at, run, failures, outcome, worker, recovered_by, note)
     select $1, now() - interval '3 hours', now() - interval '4 hours', run, 0, 'stale-recovered', 'web-1', 'web-2',
       'the event loop of its worker was blocked for 90.0 s'
     from generate_series(1, 2) run`,
    [id],
  )
  await go(`/jobs/${id}`)
  await page
    .getByText(/^This run has taken far longer than its lease of .*Worker web-2 still holds/)
    .waitFor()
  await page
    .getByText(
      /^2 runs were lost, the last in worker web-1. The event loop of that worker was blocked/,
    )
    .waitFor()
  await sql.query(`update leases set lease_ends_at = now() - interval '10 minutes'`)
  await page.getByText(/^Its lease expired 10 min ago. Worker web-2 has not renewed it/).waitFor()
  expect(await page.getByText('still holds the job').count()).toBe(0)
})

test('the list and the summary show a reason that is at the end of its message', async () => {
  const { mill, page, go } = await show()
  await die(mill, prismaError(['a']))
  const id = await die(mill, knexError(2_000))
  await go('/jobs?state=dead')
  await expect.poll(() => page.getByText(`Error: ${MISSING}`).isVisible()).toBe(true)
  await go(`/jobs/${id}`)
  const summary = await page.getByRole('group', { name: 'Last error' }).innerText()
  expect(summary).toContain(DUPLICATE)
  expect(summary.length).toBeLessThan(600)
})
