// @module-tag slow
import { userInfo } from 'node:os'
import { expect, test } from 'vitest'
import { GiveUp, defineHandlers, defineJob, open, typed } from 'millrace'
import type { Mill } from 'millrace'
import { millrace } from '../support/command-line.ts'
import type { ProgramResult } from '../support/in-process.ts'
import { freshNamespace } from './namespace.ts'

interface Fixture extends AsyncDisposable {
  readonly mill: Mill
  readonly run: (...args: string[]) => Promise<ProgramResult>
}

/** A schema with tables, a client of it, and the command that works on it. */
async function setup(): Promise<Fixture> {
  const { url, schema, args: namespaceArgs } = await freshNamespace()
  const mill = await open(url, { schema })
  return {
    mill,
    run: (...args) => millrace([...args, ...namespaceArgs]),
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

const visit = defineJob('visit', { input: typed<string>() })
const UNKNOWN = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

test('jobs cancel cancels jobs by id or by filter, and prints how many', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const { id } = await mill.enqueue(visit, 'a')
  await mill.enqueueMany(visit, ['b', 'c'], { queue: 'mail' })

  const one = await run('jobs', 'cancel', id, UNKNOWN, '--by', 'ada', '--why', 'no use')
  const dry = await run('jobs', 'cancel', '--queue', 'mail', '--dry-run')
  const many = await run('jobs', 'cancel', '--queue', 'mail', '--json')
  const again = await run('jobs', 'cancel', id)

  expect(one).toEqual({ code: 0, out: 'cancelled, or asked to stop: 1 of 1\n', err: '' })
  expect(dry).toMatchObject({ code: 0, out: '2 matched, none changed\n' })
  expect(JSON.parse(many.out)).toMatchObject({ matched: 2, applied: 2 })
  expect(again).toMatchObject({ code: 1, out: 'cancelled, or asked to stop: 0 of 1\n' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled', by: 'ada', why: 'no use' })
})

test('jobs retry runs ended jobs again', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const { id } = await mill.enqueue(visit, 'a')
  await mill.jobs.cancel(id)
  expect(await run('jobs', 'retry', '--state', 'cancelled')).toMatchObject({
    code: 0,
    out: 'enqueued again: 1 of 1\n',
  })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  expect(await run('jobs', 'retry', UNKNOWN)).toMatchObject({ code: 1 })
})

test('jobs reschedule moves pending jobs', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const { id } = await mill.enqueue(visit, 'a')
  const moved = await run('jobs', 'reschedule', id, '--at', '2100-01-01', '--priority', 'high')
  expect(moved).toMatchObject({ code: 0, out: 'rescheduled 1 of 1\n' })
  expect(await mill.jobs.get(id)).toMatchObject({ dueAt: new Date('2100-01-01'), priority: 2 })
})

test('jobs wait shows how a job ended, and exits 1 unless it completed in time', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const { id } = await mill.enqueue(visit, 'a')
  const late = await run('jobs', 'wait', id, '--timeout', '100ms')
  await using worker = mill.worker().use(defineHandlers().handle(visit, () => undefined))
  await worker.start()
  const done = await run('jobs', 'wait', id, '--json')
  await mill.jobs.cancel((await mill.enqueue(visit, 'b', { delay: '1h', id: UNKNOWN })).id)

  expect(late).toMatchObject({ code: 1, out: '' })
  expect(late.err).toContain('WAIT_TIMEOUT')
  expect(done.code).toBe(0)
  expect(JSON.parse(done.out)).toMatchObject({ id, state: 'completed' })
  expect(await run('jobs', 'wait', UNKNOWN)).toMatchObject({ code: 1 })
})

test('cleanup removes records of ended jobs', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const jobs = await mill.enqueueMany(visit, ['a', 'b'])
  await mill.jobs.cancel(jobs.map(({ id }) => id))

  const dry = await run('cleanup', '--older-than', '0s', '--dry-run', '--json')
  const none = await run('cleanup', '--finished-before', '2020-01-01', '--kind', 'visit')
  const done = await run('cleanup', '--older-than', '1ms', '--state', 'cancelled')

  expect(JSON.parse(dry.out)).toMatchObject({ matched: 2, applied: 0 })
  expect(none).toMatchObject({ code: 0, out: 'deleted 0 of 0\n' })
  expect(done).toMatchObject({ code: 0, out: 'deleted 2 of 2\n' })
})

test.each([
  [['jobs', 'cancel'], 'specify which jobs'],
  [['jobs', 'cancel', UNKNOWN, '--kind', 'visit'], 'pass either ids'],
  [['jobs', 'cancel', 'x'], 'pass the id'],
  [['jobs', 'retry', '--state', 'gone'], 'expected one of pending'],
  [['jobs', 'reschedule', UNKNOWN], 'pass at, delay, priority or queue'],
  [['jobs', 'reschedule', UNKNOWN, '--at', '2100-01-01', '--delay', '1s'], 'Pass only one of them'],
  [['jobs', 'reschedule', UNKNOWN, '--priority', '10'], '0 (first) to 9'],
  [['jobs', 'wait', 'x'], 'pass the id'],
  [['cleanup'], '--older-than 30d'],
  [['cleanup', '--older-than', '1d', '--state', 'running'], 'Allowed choices'],
])('invalid arguments are rejected with exit code 2: %j', async (args, why) => {
  const { code, out, err } = await millrace([...args, ...(await freshNamespace()).args])
  expect({ code, out }).toEqual({ code: 2, out: '' })
  expect(err).toContain(why)
})

test('jobs remove needs a confirmation for a filter, and is audited', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const { id } = await mill.enqueue(visit, 'a')
  await mill.enqueueMany(visit, ['b', 'b', 'c'])

  expect(await run('jobs', 'remove', '--input', '"b"')).toMatchObject({
    code: 2,
    err: expect.stringMatching(/2 jobs.*--yes/),
  })
  expect(await run('jobs', 'remove', '--input', '{a}')).toMatchObject({
    code: 2,
    err: expect.stringMatching(/--input.*not valid JSON/),
  })
  expect((await run('jobs', 'remove', '--input', '"b"', '--yes', '--by', 'ada')).out).toBe(
    'removed 2 of 2\n',
  )
  expect((await run('jobs', 'count', '--up-to', '1')).out).toBe('1+\n')
  expect((await run('jobs', 'remove', id)).code).toBe(0)
  expect((await run('jobs', 'remove', id)).code).toBe(1)
  expect((await run('decisions', '--jobs')).out).toMatch(/remove-jobs +\w+ +2 +ada/)
  const [byId] = (await mill.decisions.list({ what: 'remove-jobs' }).page()).items
  expect(byId?.by).toBe(userInfo().username)

  await mill.claim({ kinds: [visit] })
  expect(await run('jobs', 'remove', '--input', '"c"', '--yes')).toMatchObject({
    code: 1,
    out: 'removed 0 of 1\n',
    err: expect.stringContaining('running'),
  })
})

test('jobs are moved to another queue, and a cancel is undone', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const at = new Date('2100-01-01Z')
  const { id } = await mill.enqueue(visit, 'a', { at })
  await mill.enqueue(visit, 'b')

  await run('jobs', 'reschedule', id, '--to-queue', 'slow')
  await run('jobs', 'cancel', id)
  expect((await run('jobs', 'show', id)).out).toMatch(/was due +2100-01-01/)
  await run('jobs', 'retry', id, '--due', 'as-before')

  expect(JSON.parse((await run('jobs', 'list', '--offset', '1', '--json')).out)).toMatchObject({
    id,
    queue: 'slow',
    dueAt: at.toISOString(),
  })
  expect(JSON.parse((await run('stats', '--queue', 'slow', '--json')).out).queues).toMatchObject([
    { queue: 'slow' },
  ])
})

test('jobs log --follow prints each line once, as text, until the job has ended', async () => {
  await using fixture = await setup()
  const { mill, run } = fixture
  const { id } = await mill.enqueue(visit, 'a')
  const following = run('jobs', 'log', id, '--follow')
  await mill
    .worker()
    .handle(visit, (_input, { log, number, pause }) => {
      log(`\u001B[2J${number}`)
      return number === 1 ? pause({ for: 400 }) : undefined
    })
    .start()

  const { code, out } = await following

  expect([code, out.replaceAll(/^\S+ +/gm, '')]).toEqual([
    0,
    'run 1  \\u001b[2J1\nrun 2  \\u001b[2J2\n',
  ])
  expect((await run('jobs', 'log', UNKNOWN)).code).toBe(1)
})

test('journal and explain show the last run and the error of a dead job', async () => {
  await using t = await setup()
  const dead = await t.mill.enqueue(visit, 'a')
  const cancelled = await t.mill.enqueue(visit, 'b')
  await t.mill.jobs.cancel(cancelled.id)
  const worker = t.mill.worker().handle(visit, () => Promise.reject(new GiveUp('no such page')))
  await worker.run({ until: 'idle' })
  await t.mill.jobs.retry(dead.id)
  await t.mill
    .worker()
    .handle(visit, () => Promise.reject(new GiveUp('still missing')))
    .run({ until: 'idle' })

  const { out } = await t.run('jobs', 'journal', dead.id)

  expect(out).toMatch(/1 +dead +\d+ ms +\S+:\d+\S* +no such page/)
  expect(out).toMatch(/2 +dead +\d+ ms +\S+:\d+\S* +still missing/)
  expect((await t.run('jobs', 'explain', dead.id)).out).toContain('error: still missing')
  const { items } = await t.mill.jobs.journal(cancelled.id).page()
  expect(items).toEqual([expect.not.objectContaining({ lastRun: expect.anything() })])
})
