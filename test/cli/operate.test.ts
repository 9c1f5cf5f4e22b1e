// @module-tag slow
import { userInfo } from 'node:os'
import { expect, test } from 'vitest'
import { defineJob, open, typed } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import { freshNamespace } from './namespace.ts'

const visit = defineJob('visit', { input: typed<string>() })

test('queues next, jobs copy, workers and decisions', async () => {
  const { url, schema, args: namespaceArgs } = await freshNamespace()
  const run = (...args: string[]) => millrace([...args, ...namespaceArgs])
  expect(await run('workers')).toMatchObject({ code: 0, out: 'no workers within a day\n' })
  expect(await run('queues', 'next', 'default')).toMatchObject({ out: 'no job is due\n' })
  await using mill = await open(url, { schema })
  const { id } = await mill.enqueue(visit, 'ada')

  const copy = (await run('jobs', 'copy', id, '"bob"')).out.trim()
  expect(await mill.jobs.get(copy)).toMatchObject({ input: 'bob' })
  expect((await run('jobs', 'copy', id.replace(/^../, '00'))).code).toBe(1)
  const next = await run('queues', 'next', 'default', '--json')
  const listed = next.out
    .trim()
    .split('\n')
    .map((line): unknown => JSON.parse(line))
  expect(listed).toMatchObject([{ id }, { id: copy }])

  const [handle] = await mill.claim({ kinds: [visit] })
  const workers = await run('workers', '--json')
  expect(JSON.parse(workers.out)).toMatchObject({ isAlive: true, busy: 1, running: [{ id }] })
  await handle?.complete()

  await run('queues', 'pause', 'default', '--why', 'a test')
  const decisions = await run('decisions', 'default', '--json')
  expect(JSON.parse(decisions.out)).toMatchObject({
    what: 'pause-queue',
    by: userInfo().username,
    why: 'a test',
  })
  expect(await run('decisions')).toMatchObject({
    out: expect.stringMatching(/pause-queue +default .*a test\n$/),
    err: expect.stringContaining('add --jobs'),
  })
  expect((await run('decisions', '--jobs')).err).toBe('')
})

test('workers shows a worker whose lease has expired as unresponsive', async () => {
  await using t = await setup()
  await t.mill.enqueue(visit, 'ada')
  await t.mill.claim({ kinds: [visit] })
  await t.sql.query(`
    update leases set started_at = now() - interval '1 minute', lease_ends_at = now() - interval '1 second';
    insert into workers select worker, now(), now() - interval '5 seconds', 10, 1, '{"*":null}', '{}' from leases`)
  const { out } = await millrace(['workers', '--schema', t.schema], {
    env: { DATABASE_URL: t.url },
  })
  expect(out).toMatch(/ unresponsive .* 1 of 10 /)
})

test('commands that change jobs are in the audit log, unless they change nothing', async () => {
  await using t = await setup()
  const run = (...args: string[]) =>
    millrace([...args, '--schema', t.schema], { env: { DATABASE_URL: t.url } })
  const { id } = await t.mill.enqueue(visit, 'ada')
  await t.mill.enqueue(visit, 'bob')

  await run('jobs', 'reschedule', id, '--delay', '1h')
  await run('jobs', 'cancel', '--kind', 'visit', '--dry-run')
  await run('jobs', 'cancel', '--kind', 'visit', '--force', '--by', 'ada', '--why', 'a test')
  await run('jobs', 'retry', id)
  await run('jobs', 'retry', id)
  await run('jobs', 'cancel', 'no-such-id')

  expect((await t.mill.decisions.list({ what: 'all' }).page()).items).toMatchObject([
    { what: 'retry-jobs', jobId: id, count: 1, by: userInfo().username },
    { what: 'force-cancel-jobs', name: 'visit', jobId: null, count: 2, by: 'ada', why: 'a test' },
    { what: 'reschedule-jobs', jobId: id, count: 1 },
  ])
  expect((await run('decisions')).out).toBe('no decisions\n')
})
