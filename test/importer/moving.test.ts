import { writeFile } from 'node:fs/promises'
import { defineJob, defineOutbox, typed } from 'millrace'
import { Client } from 'pg'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { until } from '../support/until.ts'
import { createFixture, reasons } from './fixture.ts'

// The columns that the importer reads of graphile-worker. The long tests use the real packages.
const fixture = await createFixture('graphile-worker')
const { mill, module, run, sql } = fixture
afterAll(() => fixture[Symbol.asyncDispose]())
beforeEach(async () => {
  await sql(`
    delete from millrace.ready; delete from millrace.jobs; delete from millrace.schedules;
    drop schema if exists graphile_worker cascade; create schema graphile_worker; set search_path = graphile_worker;
    create table tasks (id, identifier) as values (1, 'mail'), (2, 'sweep'), (3, 'ledger'), (4, 'draft'), (5, 'other'),
      (6, 'debit'), (7, 'credit'), (8, 'audit'), (9, 'sync'), (10, 'once'), (11, 'alone');
    create table job_queues (id, queue_name, locked_at) as values (1, 'account', null::timestamptz), (2, repeat('é', 101), null);
    create table known_crontabs (identifier text, known_since timestamptz default now(), last_execution timestamptz);
    create table jobs (
      id bigserial primary key, task_id int default 1, job_queue_id int, payload json default '{"n":1}', key text,
      priority int default 0, attempts int default 0, max_attempts int default 25, flags jsonb,
      run_at timestamptz default now(), created_at timestamptz default now(), locked_at timestamptz
    )`)
})

const add = (rest: string): Promise<unknown> => sql(`insert into graphile_worker.jobs ${rest}`)
const groups = async (): Promise<unknown[]> =>
  (await sql(`select group_name from millrace.all_jobs where state = 'pending'`)).map(
    (row) => row['group_name'],
  )
const warnings = async (): Promise<string> => (await run(module, '--dry-run')).warnings.join('\n')
const payloads = async (): Promise<unknown[]> =>
  (await sql('select payload::text from millrace.jobs order by id')).map((row) => row['payload'])

test(
  'a dry run prints what would move and why the rest stays, and changes nothing',
  { tags: ['slow'] },
  async () => {
    await add(
      `(task_id, priority, run_at) values (1, 4, '2100-01-01'), (1, 0, '-infinity'), (1, 0, 'infinity'), (5, 0, now())`,
    )
    expect(await millrace([...fixture.args, module, '--dry-run'])).toEqual({
      code: 1,
      err: '',
      out: `graphile-worker, schema graphile_worker. Dry run: nothing was changed.

mail: 2 would move to kind mail, queue post
      1  due later
      1  priority 4 becomes 9
mail: 1 left
      1  it is never due (id 3)
other: 1 left
      1  the module exports no kind "other". Export it, or choose another with --kind (id 4)

Jobs: 2 would move, 2 left. Schedules: 0 would move, 0 left.
No live Millrace worker claims mail from queue post.
`,
    })
    expect(await payloads()).toEqual([])
    expect(await sql('select from graphile_worker.jobs')).toHaveLength(4)
  },
)

test('inputs keep their text, and one that is rejected holds back no other', async () => {
  const text = String.raw`{ "n":2, "n":1.0, "id":9007199254740993, "s":"\u0000é" }`
  await add(
    `(task_id, payload) values (1, '{"n":"x"}'), (1, '${text}'), (2, '{}'), (2, '{"a":1}'), (4, to_json(repeat('x', 200)))`,
  )
  expect(await run(module, '--max-payload', '100')).toMatchObject({ moved: 2, left: 3 })
  expect(await payloads()).toEqual([text, 'null'])
})

test('a kind without input runs a job with {} that was imported without a module', async () => {
  await add(`(task_id, payload) values (5, '{}')`)
  expect(await run()).toMatchObject({ moved: 1 })
  const [job] = await mill.claim({ kinds: [defineJob('other')] })
  expect(job).toMatchObject({ input: undefined })
  await job?.complete()
})

test('options choose the jobs, their kind and their priority', { tags: ['slow'] }, async () => {
  await add('(task_id, priority) values (1, 0), (5, -100)')
  await run(module, '--only', 'other', '--kind', 'other=mail', '--priority', '-100=high')
  expect(await sql('select kind, queue, priority from millrace.ready')).toEqual([
    { kind: 'mail', queue: 'post', priority: 2 },
  ])
})

test('a job that an old worker is just taking stays', { tags: ['slow'] }, async () => {
  await add('(id) values (1), (2)')
  const worker = new Client(fixture.url)
  await worker.connect()
  await using _ = { [Symbol.asyncDispose]: () => worker.end() }
  await worker.query('begin; update graphile_worker.jobs set locked_at = now() where id = 1')
  expect(reasons(await run())).toContain('mail 1 in use')
  await worker.query('commit')
  expect(reasons(await run())).toBe('mail 1 locked by an old worker')
  expect(await payloads()).toHaveLength(1)
})

test(
  'if the old job cannot be deleted, the new one is not written',
  { tags: ['slow'] },
  async () => {
    await add('(id) values (1)')
    await sql(
      'create table graphile_worker.own (id bigint references graphile_worker.jobs); insert into graphile_worker.own values (1)',
    )
    await expect(run()).rejects.toThrow('foreign key')
    expect(await payloads()).toEqual([])
  },
)

test('jobs that a backup brings back are not enqueued again', { tags: ['slow'] }, async () => {
  const backup = `(id, key, created_at) values (1, null, '2020-01-01'), (2, 'k', '2020-01-01')`
  await add(backup)
  await run()
  await add(backup)
  expect((await run()).jobs[0]?.notes).toMatchObject([
    { count: 2, text: expect.stringContaining('imported before') },
  ])
  expect(await payloads()).toHaveLength(2)
})

test(
  'an old job does not replace a newer one with its key, and is not debounced',
  { tags: ['slow'] },
  async () => {
    await add(
      `(task_id, key, payload, created_at) values (4, 'old key', '{"of":"a","v":1}', '2020-01-01')`,
    )
    await mill.enqueue(defineJob('draft', { input: typed<object>() }), { v: 2 }, { dedup: 'a' })
    expect((await run(module)).jobs[0]?.notes.at(-1)?.text).toContain('both run')
    expect(await payloads()).toEqual(['{"of":"a","v":1}', '{"v":2}'])
    expect(
      await sql(`select from millrace.ready where dedup_key = 'a' and due_at < now() + '1 minute'`),
    ).toHaveLength(2)
  },
)

test(
  'a schedule that already exists is unchanged, and one of another kind is not replaced',
  { tags: ['slow'] },
  async () => {
    await sql(
      `insert into graphile_worker.known_crontabs values ('a'), ('b'), ('c'), ('forgotten')`,
    )
    const file = `${module}.crontab`
    await writeFile(file, ['a', 'b', 'c', 'd'].map((id) => `0 6 1 1 * sweep ?id=${id}\n`).join(''))
    await mill.schedule('a', { every: '1h', kind: defineJob('sweep'), overlap: 'allow' })
    await mill.schedule('b', { every: '1h', kind: defineJob('other'), overlap: 'allow' })
    expect((await run('--crontab', file, '--no-schedules')).schedules).toEqual([])
    await run('--crontab', file, '--dry-run')
    const { schedules, warnings } = await run('--crontab', file)
    expect(schedules.map(({ outcome }) => outcome)).toEqual(['moves', 'stays', 'moves', 'stays'])
    expect(warnings[0]).toContain('forgotten')
    expect((await mill.schedules.list()).map(({ cron }) => cron)).toEqual([null, null, '0 6 1 1 *'])
  },
)

test('the name of the old schema may be any string', { tags: ['slow'] }, async () => {
  await add('(id) values (1)')
  await sql('alter schema graphile_worker rename to "a""; $1 $& _private_"')
  expect(await run('--from-schema', 'a"; $1 $& _private_')).toMatchObject({ moved: 1 })
})

test.each(['pg-boss', 'graphile-worker', 'bullmq'])(
  'a schema without tables of %s is rejected',
  { tags: ['slow'] },
  async (source) => {
    const { code, err } = await millrace([
      'import',
      source,
      '-d',
      fixture.url,
      '--from-schema',
      'public',
    ])
    expect([code, err]).toEqual([2, expect.stringContaining('"public": this schema has no tables')])
  },
)

test('a role from which row security hides the jobs is rejected', { tags: ['slow'] }, async () => {
  const url = new URL(fixture.url)
  url.username = url.pathname.slice(1)
  await sql(
    `create role ${url.username} login in role pg_read_all_data, pg_write_all_data; alter table graphile_worker.jobs enable row level security`,
  )
  await expect(run('-d', url.href, '--dry-run')).rejects.toThrow('Connect as its owner')
})

test(
  'a named queue moves completely or not at all, and keeps its order',
  { tags: ['slow'] },
  async () => {
    await add(
      '(task_id, job_queue_id, payload, priority) select 3, 1, to_json(n), -n from generate_series(1, 20) n',
    )
    await add('(id, task_id, job_queue_id) values (99, 5, 1)')
    expect(await run(module)).toMatchObject({ moved: 0, left: 21 })
    await sql('delete from graphile_worker.jobs where id = 99')
    const report = await run(module, '--ignore', 'priority')
    expect(report.jobs[0]?.notes).toContainEqual(
      expect.objectContaining({ text: 'priority … (others)', count: 8 }),
    )
    const seen: number[] = []
    await using worker = mill
      .worker()
      .deliver(defineOutbox('ledger', { message: typed<number>() }), (n) => seen.push(n))
    await worker.start()
    await until(() => seen.length === 20)
    expect(seen).toEqual(Array.from({ length: 20 }, (_, index) => 20 - index))
  },
)

test(
  'a job of the crontab loses _cron only if its kind rejects that',
  { tags: ['slow'] },
  async () => {
    const cron = '"_cron":{"ts":"2030-01-01T00:00:00.000Z","backfilled":false}'
    await add(
      `(task_id, payload) values (1, '{"n":1,${cron}}'), (2, '{${cron}}'), (5, '{"n":2,${cron}}'), (5, '{"n":3,"_cron":1}')`,
    )
    const report = await run(module, '--kind', 'other=strict')
    expect(report).toMatchObject({ moved: 3, left: 1 })
    expect(report.jobs.at(-1)?.notes).toMatchObject([{ text: 'the input has no _cron' }])
    expect(await payloads()).toEqual([`{"n":1,${cron}}`, 'null', '{"n":2}'])
  },
)

test(
  'a job that is due later stays if it would hold back its key in an outbox',
  { tags: ['slow'] },
  async () => {
    await add(
      `(task_id, job_queue_id, run_at) values (3, 1, '2100-01-01'), (3, null, '2100-01-01')`,
    )
    const report = await run(module)
    expect(report).toMatchObject({ moved: 1, left: 1 })
    expect(reasons(report)).toMatch(/in an outbox they would wait for it.*--ignore order/)
    expect(await run(module, '--ignore', 'order')).toMatchObject({ moved: 1, left: 0 })
  },
)

test(
  'a named queue stays unless its groups run one at a time, or the user ignores that',
  { tags: ['slow'] },
  async () => {
    await add('(task_id, job_queue_id) values (9, 1)')
    expect(reasons(await run(module))).toBe(
      'sync 1 a named queue runs one at a time. In the module, give its kind a queue and limits: { perGroup: { concurrency: 1 } }, or make it an outbox for a strict order. To move it as it is: --ignore order',
    )
    expect((await run(module, '--ignore', 'order')).jobs[0]?.notes).toMatchObject([
      { text: 'ignored: a named queue runs one at a time' },
    ])
    expect(await groups()).toEqual([null])
  },
)

test(
  'the jobs of a named queue move only if all get the same group',
  { tags: ['slow'] },
  async () => {
    await add(
      `(id, task_id, job_queue_id, payload) values (1, 8, 1, '{"of":"a"}'), (2, 8, 1, '{"of":"a"}')`,
    )
    for (const other of [`8, 1, '{"of":"b"}'`, `6, 1, '{}'`, `3, 1, '{}'`]) {
      await add(`(id, task_id, job_queue_id, payload) values (3, ${other})`)
      expect(reasons(await run(module))).toContain('would get another queue, group or outbox')
      await sql('delete from graphile_worker.jobs where id = 3')
    }
    expect((await run(module)).jobs[0]?.notes[0]?.text).toContain('the group of its kind')
    expect(await groups()).toEqual(['a', 'a'])
  },
)

test(
  'a key that is too long for a group needs a kind that computes its group',
  { tags: ['slow'] },
  async () => {
    await add(`(task_id, job_queue_id, payload) values (6, 2, '{"of":"a"}')`)
    expect(reasons(await run(module))).toMatch(
      /1 to 200 bytes.*a function as group.*--ignore order/,
    )
    expect(await run(module, '--kind', 'debit=audit')).toMatchObject({ code: 0, moved: 1 })
    expect(await groups()).toEqual(['a'])
  },
)

test(
  'a line of the crontab with a named queue becomes a schedule with that group',
  { tags: ['slow'] },
  async () => {
    await sql(`insert into graphile_worker.known_crontabs values ('credit'), ('sweep')`)
    const file = `${module}.crontab`
    await writeFile(file, '0 6 1 1 * credit ?queue=bank\n0 6 1 1 * sweep ?queue=bank')
    expect((await run(module, '--crontab', file)).schedules).toMatchObject([
      { outcome: 'moves', queue: 'accounts' },
      { outcome: 'stays', notes: [expect.stringContaining('concurrency: 1 } }. To move it')] },
    ])
    expect(await mill.schedules.list()).toMatchObject([{ queue: 'accounts', group: 'bank' }])
  },
)

test(
  'the report warns if live workers would run the jobs without the limits',
  { tags: ['slow'] },
  async () => {
    await add('(task_id, job_queue_id) values (6, 1)')
    const options = { input: typed<unknown>(), queue: 'accounts' }
    const limits = { perGroup: { concurrency: 1 } }
    await using earlier = mill.worker().handle(defineJob('debit', options), () => undefined)
    await earlier.start()
    await until(async () => (await warnings()).includes('have not declared the limits'))
    await using later = mill
      .worker()
      .handle(defineJob('debit', { ...options, limits }), () => undefined)
    await later.start()
    await until(async () => (await warnings()) === '')
  },
)

test(
  'the report says whether the attempts of the old queue or of the kind apply',
  { tags: ['slow'] },
  async () => {
    await add('(task_id, attempts) values (10, 0), (11, 0)')
    const { jobs } = await run(module)
    const notes = jobs.map(({ from, notes }) => [from, notes.map(({ text }) => text).toSorted()])
    expect(Object.fromEntries(notes)).toEqual({
      once: ['runs at most once in Millrace, as its kind declares'],
      alone: ["keeps its old retry instead of its kind's"],
    })
  },
)

test('imported jobs of a key with scope live run one at a time', { tags: ['slow'] }, async () => {
  await add('(task_id) values (11), (11)')
  await run(module)
  const kinds = [defineJob('alone', { input: typed<unknown>() })]
  const handles = [...(await mill.claim({ kinds })), ...(await mill.claim({ kinds }))]
  for (const handle of handles) await handle.complete()
  expect(handles).toHaveLength(1)
})

test(
  'an attempted job of an at-most-once kind moves only with --ignore attempts',
  { tags: ['slow'] },
  async () => {
    await add('(task_id, attempts) values (10, 1)')
    expect(await millrace([...fixture.args, module])).toMatchObject({
      code: 1,
      out: expect.stringContaining('--ignore attempts'),
    })
    expect(await payloads()).toEqual([])
    const { out } = await millrace([...fixture.args, module, '--ignore', 'attempts'])
    expect(out).toContain('ignored: has already been attempted')
    expect(out).not.toContain('keeps the attempts')
    expect(await payloads()).toHaveLength(1)
  },
)
