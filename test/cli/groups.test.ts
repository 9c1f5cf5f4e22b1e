import { execFileSync } from 'node:child_process'
import { defineJob, GiveUp, open, RateLimited, typed } from 'millrace'
import { expect, onTestFinished, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { runSql } from '../support/sql.ts'
import { freshNamespace } from './namespace.ts'

const sync = defineJob('sync', { input: typed<string>(), queue: 'sync', group: (tenant) => tenant })

async function setup(tenants: readonly string[]) {
  const { url, schema, args } = await freshNamespace()
  const mill = await open(url, { schema, logger: false })
  onTestFinished(() => mill.close())
  const ids = (await mill.enqueueMany(sync, tenants)).map(({ id }) => id)
  const run = (line: string, ...more: string[]) => millrace([...line.split(' '), ...more, ...args])
  const records = async (line: string, ...more: string[]) =>
    (await run(line, ...more, '--json')).out
      .split('\n')
      .flatMap((each) => (each ? JSON.parse(each) : []))
  return { mill, ids, run, records, url, schema }
}

test('enqueue and schedules set take a group and a cost', { tags: ['slow'] }, async () => {
  const { run, records, url, schema } = await setup([])
  const [id] = (await run('enqueue sync -q sync --group acme --cost 7')).out.split(' ')
  await run('schedules set hourly sync --every 1h --skip-overlap -q sync --group bolt --cost 8')
  await run('schedules run hourly')
  expect((await run(`jobs show ${id}`)).out).toMatch(/^queue +sync\ngroup +acme$/m)
  expect((await run('schedules list')).out).toMatch(
    /kind +group +when.*\nhourly +sync +bolt +every/,
  )
  expect(await records('jobs list --oldest')).toMatchObject([{ group: 'acme' }, { group: 'bolt' }])
  expect(
    await runSql(url, `select options ->> 'cost' as cost from ${schema}.jobs order by id`),
  ).toEqual([{ cost: '7' }, { cost: '8' }])
})

test('a read without --group causes no warning', { tags: ['slow'] }, async () => {
  const { run } = await setup(['acme'])
  for (const line of ['jobs list', 'jobs count', 'jobs dead', 'queues next sync'])
    expect((await run(line)).err).not.toContain('all groups')
})

test('--group selects the jobs that are listed and changed', async () => {
  const { mill, run, records } = await setup(['acme', 'bolt', 'core'])
  expect((await run('jobs list --group acme')).out).toMatch(
    /queue +group +state.*\n.* sync +acme +pending.*\n$/,
  )
  expect(await records('queues next sync --group bolt')).toMatchObject([{ group: 'bolt' }])
  expect((await run('jobs cancel --group acme --group bolt')).out).toContain('2 of 2')
  expect((await run('jobs retry --group bolt')).out).toContain('1 of 1')
  expect((await run('jobs reschedule --group core --priority 1')).out).toContain('1 of 1')
  for (const handle of await mill.claim({ kinds: [sync], limit: 2 }))
    await handle.fail(new Error('refused'))
  expect((await run('jobs dead --group core')).out).toMatch(
    /queue +group +died.*\n.* sync +core .*\n$/,
  )
})

test(
  'queues pause and resume --group leave the queue and other groups alone',
  { tags: ['slow'] },
  async () => {
    const { ids, run, records } = await setup(['acme', 'bolt'])
    expect(await run('queues pause sync --group acme --by ada')).toEqual({
      code: 0,
      out: 'sync group "acme" paused\n',
      err: '',
    })
    expect(await records('queues list')).toMatchObject([{ queue: 'sync', paused: false }])
    expect(await records('queues groups sync')).toMatchObject([{ paused: true }, { paused: false }])
    expect((await run(`jobs explain ${ids[0]}`)).out).toContain(
      'group "acme" of queue "sync" has been paused',
    )
    await run('queues pause sync')
    const resumed = await run('queues resume sync --group acme --json')
    expect(JSON.parse(resumed.out)).toMatchObject({ queue: 'sync', group: 'acme', paused: false })
    expect(resumed.err).toContain('the whole queue is paused too')
    expect((await run('queues pause sync --group acne')).err).toContain('has the group "acne"')
  },
)

test(
  'queues groups is paged, and a command finds a group on any page',
  { tags: ['slow'] },
  async () => {
    const tenants = Array.from({ length: 2_100 }, (_, index) => `t${1_000 + index}`)
    // JavaScript and PostgreSQL sort these two differently.
    const { mill, run, records } = await setup([...tenants, '\uFF21', '😀'])
    const { out, err } = await run('queues groups sync -n 2')
    expect(out).toMatch(/^group +state +running +due +due since\nt1000 +open +0 +1 .*\nt1001 .*\n$/)
    const next = await records(`queues groups sync -n 1 ${err.replace('more: ', '').trim()}`)
    expect(next).toMatchObject([{ group: 't1002' }])
    expect(await records('queues groups sync --all')).toHaveLength(2_102)
    await mill.queues.limit('sync', { concurrency: 3 }, { group: '😀' })
    const limited = await run('queues limit sync --group 😀 --rate 1/s --json')
    expect(JSON.parse(limited.out).override).toMatchObject({ concurrency: 3 })
    expect(await run('queues groups snyc')).toMatchObject({
      out: 'no groups\n',
      err: expect.stringContaining('has the queue "snyc"'),
    })
  },
)

const HOSTILE = ['--json', `it's "a" $(b) \\`, ' ', '-', 'a\u001B[2J\n\t\u009B\u202Eb']

test(
  'no command lets a group control the terminal, or shows how it is stored',
  { tags: ['slow'] },
  async () => {
    const group = HOSTILE.join('')
    const { ids, run, records } = await setup([group])
    const option = `--group=${group}`
    const results = [
      await run('schedules set hourly sync --every 1h --skip-overlap', option),
      await run('queues pause sync', option),
      await run('queues pause other', option),
      await run('queues limit sync --concurrency 1', option),
      await run('queues next sync', option),
    ]
    for (const line of [
      'queues groups sync',
      'jobs list',
      `jobs show ${ids[0]}`,
      `jobs explain ${ids[0]}`,
      'schedules list',
      'decisions',
    ]) {
      const result = await run(line)
      expect(result.out).toContain(String.raw`a\u001b[2J\n\t\u009b\u202eb"`)
      results.push(result, await run(line, '--json'))
    }
    for (const { code, out, err } of [...results, await run('queues list'), await run('stats')]) {
      expect(code).toBe(0)
      expect(out + err).not.toMatch(/(?!\n)\p{Cc}|\u202E|\\u001f/iu)
    }
    expect(await records('jobs list', option)).toMatchObject([{ group }])
  },
)

test.each(HOSTILE)(
  'the cure for a hold of the group %j works as printed',
  { tags: ['slow'] },
  async (group) => {
    const { mill, run, url } = await setup([group])
    const [handle] = await mill.claim({ kinds: [sync], limit: 1 })
    await handle?.retry({ error: new RateLimited('1d') })
    const { out } = await run('stats --attention')
    const cure = /^ {2}npx --no-install millrace (queues resume .*)$/m.exec(out)?.[1]
    const words = execFileSync('bash', ['-c', `printf '%s\\0' ${cure}`], { encoding: 'utf8' })
    expect((await millrace([...words.split('\0').slice(0, -1), '-d', url])).code).toBe(0)
    expect((await mill.queues.groups('sync').page()).items).toMatchObject([
      { group, heldUntil: null },
    ])
  },
)

test.each([
  'enqueue sync',
  'schedules set a b --every 1h',
  'jobs list',
  'jobs dead',
  'jobs cancel --queue sync',
  'jobs retry --queue sync',
  'jobs reschedule --delay 0s',
  'queues next sync',
  'queues pause sync',
  'queues resume sync',
  'queues limit sync --reset',
])('%s rejects an empty group before it needs a database', { tags: ['slow'] }, async (line) => {
  expect(await millrace([...line.split(' '), '--group', ''])).toMatchObject({
    code: 2,
    err: expect.stringContaining('"--group" got "": it is empty'),
  })
})

test.each([
  ['--group', 'é'.repeat(101), '202 bytes'],
  ['--group', 'a\u001Fb', 'U+001F'],
  ['--cost', '0', 'from 1 to'],
])('enqueue rejects an invalid %s: %#', { tags: ['slow'] }, async (option, value, error) => {
  expect(await millrace(['enqueue', 'sync', option, value])).toMatchObject({
    code: 2,
    err: expect.stringContaining(error),
  })
})

test('the largest backlog comes first, and its limit is named', { tags: ['slow'] }, async () => {
  const { mill, run, records } = await setup(['acme', 'bolt', 'bolt', 'bolt'])
  await mill.queues.limit('sync', { perGroup: { rate: { limit: 1, per: '1h' } } })
  await mill.claim({ kinds: [sync], limit: 2 })
  expect(await records('queues groups sync --by-backlog --all')).toMatchObject([
    { group: 'bolt' },
    { group: 'acme' },
  ])
  expect((await run('queues list')).out).toMatch(/drains at\n.* rate of group bolt +\d{4}-/)
})

test(
  'the dead jobs of a group are acknowledged, and rows show their errors',
  { tags: ['slow'] },
  async () => {
    const { mill, run } = await setup(['acme', 'bolt'])
    for (const job of await mill.claim({ kinds: [sync], limit: 2 }))
      await job.retry({
        error: job.input === 'acme' ? new GiveUp('closed') : new Error('busy\nmore'),
      })
    expect((await run('jobs acknowledge --group acme --by ada')).out).toBe('acknowledged 1 of 1\n')
    expect((await run('jobs list')).out).toMatch(
      /retrying.* busy\n.*gave-up, acknowledged.* closed\n/,
    )
    expect((await run('decisions --jobs')).out).toMatch(/acknowledge-jobs +sync +1 +ada/)
  },
)
