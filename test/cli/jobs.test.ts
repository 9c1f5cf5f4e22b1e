import { expect, test } from 'vitest'
import { open } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { runSql } from '../support/sql.ts'
import { freshNamespace } from './namespace.ts'

/** A schema with tables, and the command that works on it. */
async function setup() {
  const { url, schema, args: namespaceArgs } = await freshNamespace()
  const run = (args: readonly string[], input?: string) =>
    millrace([...args, ...namespaceArgs], { input })
  return { run, url, schema }
}

const id = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

test(
  'enqueue creates a job by the name of its kind, with options',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    const options = ['--id', id, '--queue', 'mail', '--priority', 'high', '--delay', '1h']
    const limits = ['--failures', '3', '--timeout', '5m', '--expires', '2h']

    const enqueued = await run(['enqueue', 'welcome', '{"to":"ada"}', ...options, ...limits])
    const again = await run(['enqueue', 'welcome', '{"to":"ada"}', ...options, ...limits])

    expect(enqueued).toEqual({ code: 0, out: `${id} inserted\n`, err: '' })
    expect(again.out).toBe(`${id} kept\n`)
    await using mill = await open(url, { schema })
    expect(await mill.jobs.get(id)).toMatchObject({
      kind: 'welcome',
      queue: 'mail',
      priority: 2,
      failureLimit: 3,
      input: { to: 'ada' },
      state: 'pending',
      waiting: 'scheduled',
      expiresAt: expect.any(Date),
    })
  },
)

test(
  'enqueue reads its input from standard input, and prints JSON with --json',
  { tags: ['slow'] },
  async () => {
    const { run } = await setup()

    const { out } = await run(['enqueue', 'welcome', '-', '--json'], '{"to":"bob"}')

    const enqueued = JSON.parse(out)
    expect(enqueued).toMatchObject({ outcome: 'inserted' })
    const shown = await run(['jobs', 'show', enqueued.id, '--json'])
    expect(JSON.parse(shown.out)).toMatchObject({ id: enqueued.id, input: { to: 'bob' } })
  },
)

test.each([
  [['enqueue', 'welcome', '{'], 'is not valid JSON'],
  [['enqueue', ' '], 'cannot be a kind'],
  [['enqueue', 'a', '1', '--priority', '10'], '0 (first) to 9'],
  [['enqueue', 'a', '1', '--delay', 'soon'], 'soon'],
  [['enqueue', 'a', '1', '--at', 'tomorrow'], 'expected a time with a time zone'],
  [['enqueue', 'a', '1', '--at', '2030-01-01T00:00'], 'expected a time with a time zone'],
  [['enqueue', 'a', '1', '--at', '2030-01-01', '--delay', '1s'], 'cannot be used with'],
  [['enqueue', 'a', '1', '--failures', 'x'], 'an integer'],
  [['jobs', 'list', '--limit', '0'], 'at least 1'],
  [['jobs', 'list', '--state', 'done'], 'pending, running'],
])('invalid arguments are rejected with exit code 2: %j', async (args, why) => {
  const { code, out, err } = await millrace([...args, ...(await freshNamespace()).args])

  expect({ code, out }).toEqual({ code: 2, out: '' })
  expect(err).toContain(why)
})

test(
  'list shows a table of matching jobs and the command for the next page',
  { tags: ['slow'] },
  async () => {
    const { run } = await setup()
    for (const kind of ['one', 'two', 'three']) await run(['enqueue', kind, '1'])

    const first = await run(['jobs', 'list', '--limit', '2'])
    const cursor = /--cursor (\S+)/.exec(first.err)?.[1] ?? ''
    const second = await run(['jobs', 'list', '--limit', '2', '--cursor', cursor])
    const some = await run([
      'jobs',
      'list',
      '--kind',
      'two',
      '--kind',
      'three',
      '--oldest',
      '--state',
      'pending',
    ])
    const none = await run(['jobs', 'list', '--kind', 'four'])

    expect(kindsOf(first.out)).toEqual(['kind', 'three', 'two'])
    expect(kindsOf(second.out)).toEqual(['kind', 'one'])
    expect(second.err).toBe('')
    expect(kindsOf(some.out)).toEqual(['kind', 'two', 'three'])
    expect(none).toMatchObject({ code: 0, out: 'no jobs\n' })
  },
)

test(
  'list --no-bodies leaves out inputs, and list says when a search ran out of time',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    await run(['enqueue', 'one', '{"secret":1}'])
    await runSql(
      url,
      `insert into ${schema}.finished (job_id, state, kind, queue, finished_at, run, failures)
     select '01F' || lpad(i::text, 23, '0'), 'completed', 'greet', 'default', now(), 1, 0
     from generate_series(1, 50000) i`,
    )

    const whole = await run(['jobs', 'list', '--json', '--state', 'pending'])
    const brief = await run(['jobs', 'list', '--json', '--state', 'pending', '--no-bodies'])
    const search = await run(['jobs', 'list', '--kind', 'missing', '--within', '1ms'])

    expect(JSON.parse(whole.out)).toMatchObject({ kind: 'one', input: { secret: 1 } })
    expect(JSON.parse(brief.out)).toMatchObject({ kind: 'one' })
    expect(brief.out).not.toContain('secret')
    expect(search).toMatchObject({ code: 0, out: 'no jobs so far\n' })
    expect(search.err).toMatch(/The search reached its time limit.*\nmore: --cursor \S+\n/)
  },
)

test(
  'list --json prints one line per job, and --all prints all of them',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    await using mill = await open(url, { schema })
    const { defineJob, typed } = await import('millrace')
    const numbers = Array.from({ length: 230 }, (_each, index) => index)
    await mill.enqueueMany(defineJob('count', { input: typed<number>() }), numbers)

    const page = await run(['jobs', 'list', '--json', '--limit', '7'])
    const all = await run(['jobs', 'list', '--json', '--all', '--oldest'])

    expect(page.out.trimEnd().split('\n')).toHaveLength(7)
    expect(
      all.out
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line).input),
    ).toEqual(numbers)
  },
)

test('show and journal exit 1 for a job that does not exist', { tags: ['slow'] }, async () => {
  const { run } = await setup()

  const text = await run(['jobs', 'show', id])
  expect(text).toMatchObject({ code: 1, out: expect.stringContaining(`no job ${id}`) })
  expect(await run(['jobs', 'show', id, '--json'])).toMatchObject({ code: 1, out: 'null\n' })
  expect(await run(['jobs', 'journal', id])).toMatchObject({ code: 1 })
})

test('control characters in stored data do not reach the terminal', async () => {
  const { run } = await setup()
  await run(['enqueue', 'red\u001b[31m', '"a\\nb"'])

  const { out } = await run(['jobs', 'list'])

  expect(out).toContain('red\\u001b[31m')
  expect(out).not.toContain('\u001b')
})

/** The second column of a table. */
function kindsOf(out: string): readonly (string | undefined)[] {
  const lines = out.trimEnd().split('\n')
  return lines.map((line) => line.split(/ {2,}/)[1])
}
