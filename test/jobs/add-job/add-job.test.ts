import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { defineJob, defineOutbox, open, typed } from 'millrace'
import { isId, timeOfId } from '../../../src/core/id.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { decodeDefaults } from '../../../src/jobs/define/queue-defaults.ts'
import { DEFAULT_RETRY } from '../../support/default-retry.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { startPglite } from '../../support/pglite.ts'
import { until } from '../../support/until.ts'
import { addJob, publish } from './calls.ts'

const input = typed<unknown>()
const plain = defineJob('plain', { input })
const KINDS = [
  plain,
  defineJob('empty'),
  defineJob('tenant', { input, group: String, dedup: String }),
  defineJob('timed', { input, timeout: () => '1m', retry: () => ({ failures: 1 }) }),
  defineJob('merging', { input, dedup: 'key', merge: () => 'keep' }),
]

describe('add_job', () => {
  let t: Setup
  beforeAll(async () => {
    t = await setup()
    await publish(t, KINDS)
  })
  afterAll(() => t.close())

  async function stored(id: string): Promise<unknown> {
    const { rows } = await t.sql.query(
      'select queue, payload::text, options, dedup_key from jobs where id = $1',
      [id],
    )
    return rows[0]
  }

  const EXACT = String.raw`{"b": 1.0,"a":"\u0000", "b":2}`
  test.each([
    [`'${EXACT}'`, EXACT],
    [`'${EXACT}'::json`, EXACT],
    [`'${EXACT}'::varchar`, EXACT],
    [`jsonb_build_object('a', 1)`, '{"a": 1}'],
  ])('stores the payload %s', async (argument, payload) => {
    const { rows } = await t.sql.query(`select add_job('plain', ${argument}) as id`)
    expect(await stored(rows[0].id)).toMatchObject({ payload })
  })

  test.each([
    ['plian', {}, '42704', "'plian'", 'pass queue'],
    [' \u00A0', { queue: 'q' }, '22023', 'invalid kind', 'white space'],
    ['tenant', {}, '22023', 'group, dedup', "group_name ('' for no group), dedup_key"],
    ['tenant', { group_name: 'a', dedup_key: null }, '22023', 'computes dedup', "'' for no key"],
    ['timed', { failures: 3, options: { timeout: null } }, '22023', 'computes retry', 'alone'],
    ['timed', { options: { retry: null } }, '22023', 'computes timeout', '{"timeout": ...}'],
    ['merging', {}, '0A000', 'merge function', 'on_duplicate'],
    ['empty', { payload: '{}' }, '22023', "payload '{}'", 'takes no input'],
    ['plain', { payload: null }, '22004', 'payload', "'null'"],
    ['plain', { queue: 'millrace.x' }, '22023', "queue 'millrace.x'", 'do not begin'],
    ['plain', { queue: 'a\u001Fb', group_name: 'c' }, '22023', 'queue', 'U+001F'],
    ['plain', { group_name: 'é'.repeat(101) }, '22023', 'group_name', '200 bytes'],
    ['plain', { priority: 10 }, '22023', "priority '10'", '0 (first)'],
    ['plain', { cost: 0 }, '22023', "cost '0'", 'from 1'],
    ['plain', { failures: 0 }, '22023', '"failures": 0', 'from 1'],
    ['plain', { due_at: 'infinity' }, '22023', "due_at 'infinity'", 'finite'],
    ['plain', { expires_at: '-infinity' }, '22023', 'expires_at', 'finite'],
    ['plain', { id: 'one' }, '22023', "id 'one'", 'ULID'],
    ['plain', { options: { timout: 1 } }, '22023', 'timout', 'timeout'],
    ['plain', { options: '1' }, '22023', "options '1'", 'an object'],
    ['plain', { options: { lease: '5' } }, '22023', "lease '5'", '10ms'],
    ['plain', { dedup_key: 'k'.repeat(1_001) }, '22023', 'dedup_key', '1000 bytes'],
    ['plain', { dedup_scope: 'live' }, '22023', 'dedup_key NULL', 'Pass one'],
    ['plain', { dedup_key: 'k', dedup_scope: 'all' }, '22023', "'all'", "'live'"],
    ['plain', { dedup_key: 'k', on_duplicate: 'skip' }, '22023', "'skip'", "'keep'"],
    ['plain', { dedup_key: 'k', dedup_due: 'now' }, '22023', "'now'", "'new'"],
    ['merging', { dedup_scope: 'record', on_duplicate: 'replace' }, '22023', "'replace'", 'record'],
  ])(
    'rejects a bad call with the value and the fix (%#)',
    async (kind, named, code, value, fix) => {
      await expect(addJob(t.sql, kind, named)).rejects.toMatchObject({
        code,
        message: expect.stringContaining(value),
        hint: expect.stringContaining(fix),
      })
    },
  )

  test('rejects a payload that is not JSON', async () => {
    await expect(t.sql.query(`select add_job('plain', now())`)).rejects.toMatchObject({
      hint: expect.stringContaining('to_json'),
    })
    await expect(addJob(t.sql, 'plain', { payload: 'text' })).rejects.toMatchObject({
      code: '22P02',
    })
  })

  test('takes values for computed options, which do not count as chosen', async () => {
    const id = await addJob(t.sql, 'timed', { options: { retry: { failures: 1 }, timeout: null } })
    expect(await stored(id)).toHaveProperty('options', { failures: 1 })
  })

  test('gives an unpublished kind the defaults of the queue that the call passes', async () => {
    await t.mill.queues.set('new', { timeout: '1m' })
    const id = await addJob(t.sql, 'unpublished', { queue: 'new' })
    expect(await stored(id)).toEqual({
      queue: 'new',
      payload: 'null',
      options: { ...DEFAULT_RETRY, timeoutMs: 60_000 },
      dedup_key: null,
    })
  })

  test.each(['pending', 'live'])(
    'on_duplicate overrides the rule of the kind (%s)',
    async (scope) => {
      const add = (payload: number, rule: string) =>
        addJob(t.sql, 'merging', {
          payload,
          dedup_key: scope,
          dedup_scope: scope,
          on_duplicate: rule,
        })
      const id = await add(1, 'keep')
      expect([await add(2, 'replace'), await add(3, 'keep')]).toEqual([id, id])
      expect(await add(4, 'independent')).not.toBe(id)
      expect(await stored(id)).toMatchObject({ payload: '2' })
    },
  )

  test('accepts text of any collation', async () => {
    const { rows } = await t.sql.query(`
      select add_job(v, queue => v, group_name => v, dedup_key => v, dedup_scope => s) as id
      from (values ('plain' collate "POSIX", 'live' collate "POSIX")) as t(v, s), generate_series(1, 2)`)
    expect(await stored(rows[1].id)).toMatchObject({
      queue: 'plain\u001Fplain',
      dedup_key: 'plain',
    })
  })

  test.each([
    { timeout: '25d', lease: '9ms', expires: '0s', priority: 1.5 },
    { timeout: '1.5ms', lease: '1 m', expires: null, priority: '2', later: 1 },
    { retry: { failures: 2, later: 1 }, keep: { dead: -1 }, timeout: '1m' },
    { retry: { failures: 2, backoff: { type: 'fixed', factor: 2 } }, keep: [] },
    { retry: { backoff: { type: 'linear', base: '2s', cap: '1s' } }, keep: 'forever' },
    { retry: { backoff: {} } },
    7,
  ])('skips the queue defaults that a client skips: %j', async (defaults) => {
    const text = JSON.stringify(defaults)
    const { rows } = await t.sql.query('select read_defaults($1) as settings', [text])
    expect(rows).toEqual([{ settings: decodeDefaults(text) }])
  })

  test('gives the jobs of one statement ascending ids and one notification', async () => {
    const { channel } = createNamespace(t.schema)
    const hints: unknown[] = []
    t.sql.on('notification', ({ payload }) => hints.push(payload))
    await t.sql.query(`listen ${channel}`)
    const { rows } = await t.sql.query<{ id: string }>(
      `select add_job('empty') as id from generate_series(1, 200)`,
    )
    await t.sql.query(`select add_job('empty', due_at => now() + interval '1h')`)
    await t.sql.query(`unlisten ${channel}`)
    const ids = rows.map(({ id }) => id)
    expect(ids.filter(isId).toSorted()).toEqual(ids)
    const [id = ''] = ids
    expect(await t.mill.jobs.get(id)).toMatchObject({ createdAt: new Date(timeOfId(id)) })
    expect(hints).toEqual([expect.stringMatching(/^due \d{13} default$/)])
  })
})

test('an outbox delivers messages from SQL and TypeScript in the order of their commits', async () => {
  await using t = await setup()
  const outbox = defineOutbox('ledger', {
    message: typed<number>(),
    key: () => 'key',
    onDead: 'continue',
  })
  const delivered: number[] = []
  await t.mill
    .worker({ concurrency: 5 })
    .deliver(outbox, (n) => void delivered.push(n))
    .start()
  await t.sql.query('begin')
  await t.sql.query(
    `select add_job('ledger', to_json(n), dedup_key => 'key') from generate_series(2, 4) n`,
  )
  await t.mill.send(outbox, 1)
  await t.sql.query('commit')
  await until(() => delivered.length === 4)
  expect(delivered).toEqual([1, 2, 3, 4])
  expect(
    (await t.sql.query('select distinct options::text, dedup_key from jobs')).rows,
  ).toHaveLength(1)
  await expect(addJob(t.sql, 'ledger')).rejects.toThrow('computes dedup')
  await expect(
    addJob(t.sql, 'ledger', { dedup_key: 'key', on_duplicate: 'keep' }),
  ).rejects.toMatchObject({ hint: expect.stringContaining('never merged') })
})

test(
  'add_job works on PGlite, with any schema, prefix and search path',
  { tags: ['slow'] },
  async () => {
    await using database = await startPglite()
    await using mill = await open(database, {
      schema: "it's $body$",
      prefix: 'My ',
      migrate: 'auto',
      logger: false,
    })
    await publish({ mill }, [plain])
    await database.exec(`set search_path = ''`)
    const { rows } = await database.query<{ id: string }>(
      `select distinct "it's $body$"."My add_job"('plain', to_jsonb(n), dedup_key => 'k', dedup_scope => 'live') as id from generate_series(1, 3) n`,
    )
    expect(await mill.claim({ kinds: [plain], limit: 5 })).toMatchObject([
      { id: rows[0]?.id, input: 3 },
    ])
  },
)
