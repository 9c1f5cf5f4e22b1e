import { Client, Pool, TypeOverrides } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { defineHandlers, defineJob, jsonOf, open } from '../../../src/index.ts'
import type { Database, Mill, MillTransaction } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { databaseOfFile, freshSchema } from '../../support/file-database.ts'
import { startMigratedPglite, startPglite } from '../../support/pglite.ts'
import { postgres3 } from '../../support/postgres-3.ts'
import { runSql } from '../../support/sql.ts'
import { slowUnless } from '../../support/tags.ts'

const UUID = '0b0e8f1c-52f3-4c5e-9f43-6a1d2c3b4a59'
const AT = '2027-01-05 09:00:00.123456'
const AT_UTC = new Date('2027-01-05T09:00:00.123Z')

type Column = readonly [type: string, text: string, value: unknown]

const EQUAL: readonly Column[] = [
  ['boolean', 't', true],
  ['int2', '-2', -2],
  ['int4', '4', 4],
  ['float4', '1.5', 1.5],
  ['float8', '0.1', 0.1],
  ['numeric', '12345678901234567890.10', '12345678901234567890.10'],
  ['text', 'Grüße', 'Grüße'],
  ['varchar', '12', '12'],
  ['uuid', UUID, UUID],
  ['inet', '10.0.0.1', '10.0.0.1'],
  ['time', '09:00:00.123456', '09:00:00.123456'],
  ['timestamp', AT, new Date(2027, 0, 5, 9, 0, 0, 123)],
  ['timestamptz', `${AT}Z`, AT_UTC],
  ['json', '[1, "a"]', [1, 'a']],
  ['jsonb', '{"opt_out": true}', { opt_out: true }],
  ['boolean[]', '{t,f}', [true, false]],
  ['int4[]', '{{1,2},{3,4}}', [1, 3].map((first) => [first, first + 1])],
  ['text[]', String.raw`{a,"b,\"c\\","","NULL","{}"}`, ['a', 'b,"c\\', '', 'NULL', '{}']],
  ['jsonb[]', String.raw`{"{\"a\": 1}"}`, [{ a: 1 }]],
  ['timestamptz[]', `{"${AT}Z"}`, [AT_UTC]],
]

const DRIVERS = ['node-postgres', 'postgres.js', 'embedded'] as const

// The values are in the order of `DRIVERS`.
const DIFFERENT: readonly (readonly [type: string, text: string, ...values: unknown[]])[] = [
  ['int8', '8', '8', '8', 8],
  ['date', '2027-01-05', new Date(2027, 0, 5), new Date('2027-01-05'), new Date('2027-01-05')],
  ['bytea', String.raw`\x01`, Buffer.of(1), Buffer.of(1), Uint8Array.of(1)],
  ['interval', '1 day', expect.objectContaining({ days: 1 }), '1 day', '1 day'],
  ['point', '(1,2)', { x: 1, y: 2 }, '(1,2)', '(1,2)'],
  ['numeric[]', '{1.10}', [1.1], ['1.10'], ['1.10']],
]

const selectAll = (columns: readonly (readonly [string, string, ...unknown[]])[]): string =>
  `select ${columns.map(([type, text]) => `'${text}'::${type} as "${type}"`).join(', ')}`

let kinds = 0
const mail = defineJob('mail', { dedup: 'key' })

async function inTransaction<T>(mill: Mill, fn: (tx: MillTransaction) => Promise<T>) {
  const kind = defineJob(`read-${(kinds += 1)}`, { retry: { failures: 1 } })
  const values: T[] = []
  await using worker = mill
    .worker()
    .handle(kind, (_, run) => run.transaction(async (tx) => void values.push(await fn(tx))))
  const { id } = await mill.enqueue(kind)
  await worker.start()
  const job = await mill.jobs.wait(id)
  if (job.state === 'dead') throw new Error(job.error?.message)
  return values[0]
}

const rowOf = (mill: Mill, text: string) =>
  inTransaction(mill, async (tx) => (await tx.query(text)).rows[0])

async function openOn(database: Database): Promise<Mill> {
  return open(database, { schema: await freshSchema(), migrate: 'auto', logger: false })
}

type Send = (text: string, values?: readonly unknown[]) => Promise<readonly Row[]>
type Row = Readonly<Record<string, unknown>>

const SENDERS = [
  'node-postgres',
  'postgres.js',
  'postgres.js with infer',
  'postgres.js 3',
  'embedded',
] as const

/** A client, and one session of its driver. */
async function connect(
  driver: (typeof SENDERS)[number],
): Promise<{ mill: Mill; send: Send; end: () => Promise<void> }> {
  if (driver === 'embedded') {
    const pglite = await startMigratedPglite()
    const send: Send = async (text, values = []) =>
      (await pglite.query<Row>(text, [...values])).rows
    return { mill: await open(pglite, { logger: false }), send, end: () => pglite.close() }
  }
  const url = await databaseOfFile()
  if (driver === 'node-postgres') {
    const client = new Client(url)
    await client.connect()
    const send: Send = async (text, values = []) =>
      (await client.query<Row>(text, [...values])).rows
    return { mill: await openOn(url), send, end: () => client.end() }
  }
  const sql =
    driver === 'postgres.js 3'
      ? (await postgres3())(url, { max: 1 })
      : postgres(url, { max: 1, infer: driver === 'postgres.js with infer' })
  return { mill: await openOn(sql), send: sendOn(sql), end: () => sql.end() }
}

// The types of postgres.js accept no unknown values.
function sendOn(sql: Pick<postgres.Sql, 'unsafe'>): Send {
  return async (text, values = []) => [...(await Reflect.apply(sql.unsafe, sql, [text, values]))]
}

describe.each(DRIVERS)('tx.query on %s', (driver) => {
  let client: Awaited<ReturnType<typeof connect>>
  beforeAll(async () => void (client = await connect(driver)))
  afterAll(() => client.mill.close().then(client.end))

  test(`returns the same values as the other drivers for ${EQUAL.length} column types`, async () => {
    const row = await rowOf(client.mill, selectAll(EQUAL))
    expect(row).toEqual(Object.fromEntries(EQUAL.map(([type, , value]) => [type, value])))
    expect([row]).toEqual(await client.send(selectAll(EQUAL)))
  })

  test('returns the values of its own driver where the drivers differ', async () => {
    const row = await rowOf(client.mill, selectAll(DIFFERENT))
    const index = DRIVERS.indexOf(driver)
    expect(row).toEqual(
      Object.fromEntries(DIFFERENT.map(([type, , ...values]) => [type, values[index]])),
    )
    expect([row]).toEqual(await client.send(selectAll(DIFFERENT)))
  })

  test('finds a row by each value that it returned, also by a timestamp with microseconds', async () => {
    // `json` has no equality, and node-postgres cannot send its own points.
    const columns = [...EQUAL, ...DIFFERENT].filter(([type]) => !['json', 'point'].includes(type))
    const missed = await inTransaction(client.mill, async (tx) => {
      const [row] = (await tx.query(selectAll(columns))).rows
      const types = []
      for (const [type] of columns) {
        const text = `select 1 from (${selectAll(columns)}) found where "${type}" = $1`
        if ((await tx.query(text, [row?.[type]])).rows.length === 0) types.push(type)
      }
      return types
    })
    expect(missed).toEqual([])
  })

  test('sends a returned Date to a domain', async () => {
    const rows = await inTransaction(client.mill, async (tx) => {
      const [row] = (await tx.query(`select '${AT}Z'::timestamptz as at`)).rows
      // The built-in domain has two digits.
      return (await tx.query('select $1::information_schema.time_stamp as at', [row?.['at']])).rows
    })
    expect(rows).toEqual([{ at: new Date('2027-01-05T09:00:00.12Z') }])
  })

  test('sends a changed or new Date as it is, and a string of JSON once', async () => {
    const row = await inTransaction(client.mill, async (tx) => {
      const { rows } = await tx.query<{ at: Date }>(`select '${AT}Z'::timestamptz as at`)
      rows[0]?.at.setUTCFullYear(2030)
      const text = `select $1::timestamptz as changed, $2::timestamptz as new, $3::jsonb as json,
        $4::int4[] as list`
      return (await tx.query(text, [rows[0]?.at, new Date(5), '{"a":1}', [1, null]])).rows[0]
    })
    expect(row).toMatchObject({
      changed: new Date('2030-01-05T09:00:00.123Z'),
      new: new Date(5),
      json: { a: 1 },
      list: [1, null],
    })
  })
})

const TIMES = ['timestamptz', 'timestamp', 'date'] as const
// The day differs between the zones.
const NIGHT = '2027-03-01 02:00:00.123456'

/** Reads a time of each type, and sends it as each type. Returns what the server has received. */
async function convertTimes(send: Send, hasArrays: boolean): Promise<Record<string, string>> {
  const received: Record<string, string> = {}
  for (const from of TIMES) {
    const [{ at } = {}] = await send(`select '${NIGHT}'::${from} as at`)
    for (const to of TIMES) {
      const text = `select $1::${to}::text as one, ($2::${to}[])[1]::text as element`
      const [row] = await send(text, [at, hasArrays ? [at] : null])
      received[`${from} as ${to}`] = String(row?.['one'])
      if (hasArrays) received[`${from} as ${to} in an array`] = String(row?.['element'])
    }
    const [row] = await send(`select $1::${from}::text as at`, [new Date('2027-03-01T02:00Z')])
    received[`a new Date as ${from}`] = String(row?.['at'])
  }
  return received
}

for (const driver of SENDERS) {
  describe(`parameters of tx.query on ${driver}`, slowUnless(driver !== 'postgres.js 3'), () => {
    let client: Awaited<ReturnType<typeof connect>>
    beforeAll(async () => void (client = await connect(driver)))
    afterAll(() => client.mill.close().then(client.end))

    async function inZones<T>(
      [own, server]: readonly [string, string],
      fn: (send: Send) => Promise<T>,
    ) {
      vi.stubEnv('TZ', own)
      onTestFinished(() => void vi.unstubAllEnvs())
      await client.send(`set timezone = '${server}'`)
      return inTransaction(client.mill, async (tx) => {
        await tx.query(`set local timezone = '${server}'`)
        return fn(async (text, values) => (await tx.query<Row>(text, values)).rows)
      })
    }

    for (const zones of [
      ['America/New_York', 'Asia/Kolkata'],
      ['Asia/Kolkata', 'UTC'],
      ['UTC', 'America/New_York'],
    ] as const) {
      const where = `with the process in ${zones[0]} and the server in ${zones[1]}`
      const options = slowUnless(zones[0] === 'America/New_York')

      test(
        `${where}, a Date is sent as the driver sends it, plus its microseconds`,
        options,
        async () => {
          // Version 3 cannot send a plain array of dates.
          const hasArrays = driver !== 'postgres.js 3'
          const received = await inZones(zones, (send) => convertTimes(send, hasArrays))
          const expected = await convertTimes(client.send, hasArrays)
          for (const [name, text] of Object.entries(expected)) {
            const [from, , to] = name.split(' ')
            // Without a zone on either side the wall time stays, although some drivers shift it.
            const [kept] =
              (from === 'timestamp' || from === 'date') && to !== 'timestamptz'
                ? await client.send(`select '${NIGHT}'::${from}::${to}::text as at`)
                : []
            expected[name] = kept ? String(kept['at']) : text.replace('.123', '.123456')
          }
          expect(received).toEqual(expected)
        },
      )

      test(`${where}, a returned Date finds its row`, options, async () => {
        // New York skips the first time, and has the second twice.
        const times = [
          '2027-03-14 02:30:00.0001',
          '2027-11-07 06:30:00Z',
          NIGHT,
          '0001-01-01',
          '9999-12-31 23:59:59.999999',
          '12027-01-01',
        ]
        const missed = await inZones(zones, async (send) => {
          const names = []
          for (const column of TIMES.flatMap((type) => times.map((time) => `'${time}'::${type}`))) {
            const [{ at, list } = {}] = await send(
              `select ${column} as at, array[${column}] as list`,
            )
            if (Number.isNaN(Number(at))) continue
            const text = `select 1 where ${column} = $1 and ${column} = any($2)`
            if ((await send(text, [at, list])).length === 0) names.push(column)
          }
          return names
        })
        expect(missed).toEqual([])
      })
    }
  })
}

test('with infer, postgres.js takes the type of a parameter from its value', async () => {
  const sql = postgres(await databaseOfFile(), { infer: true })
  onTestFinished(() => sql.end())
  await using mill = await openOn(sql)
  const text = `select $1 as flag, $2 as big, $3 as flags, date_trunc('day', $4) as day`
  const values = [true, 2n ** 60n, [false], AT_UTC]
  const rows = await inTransaction(mill, async (tx) => (await tx.query(text, values)).rows)
  expect(rows).toEqual(await sendOn(sql)(text, values))
  expect(rows).toMatchObject([{ flag: true, flags: [false] }])
})

test('the types by name and the domains of postgres.js apply before it has run a statement', async () => {
  const url = await databaseOfFile()
  onTestFinished(async () => void (await runSql(url, 'drop schema shop cascade')))
  await runSql(url, 'create schema shop')
  await runSql(url, 'create domain shop.quantity as int4')
  const cents = {
    to: 'shop.cents',
    from: ['shop.cents'],
    parse: (text: string) => Number(text.slice(1, -1)),
    serialize: (amount: number) => `(${amount})`,
  }
  const sql = postgres(url, { types: { cents } })
  onTestFinished(() => sql.end())
  await using mill = await openOn(sql)
  await expect(rowOf(mill, 'select 1')).rejects.toThrow(/shop\.cents.*no such type/)

  await runSql(url, 'create type shop.cents as (amount int4)')
  const text =
    'select $1::shop.cents as one, $2::shop.cents[] as list, $3::shop.quantity[] as quantities'
  const values = [500, [1, 2], [3]]
  const rows = await inTransaction(mill, async (tx) => (await tx.query(text, values)).rows)
  expect(rows).toEqual([{ one: 500, list: [1, 2], quantities: [3] }])
  expect(rows).toEqual(await sendOn(sql)(text, values))
})

test('a timestamp in the result of a step finds its row in a later run', async () => {
  await using mill = await testMill({ database: await databaseOfFile() })
  const select = `select '${AT}Z'::timestamptz as at`
  const ship = defineJob('ship')
  let found: unknown
  await mill.enqueue(ship)
  const handlers = defineHandlers().handle(ship, async (_, run) => {
    const { rows } = await run.transaction('read', (tx) => tx.query<{ at: Date }>(select), {
      result: jsonOf<{ rows: { at: Date }[] }>(),
    })
    await run.sleep('pack', '1m')
    found = await run.transaction('find', (tx) =>
      tx.query(`select 1 as n from (${select}) orders where at = $1`, [rows[0]?.at]),
    )
  })
  await mill.drain(handlers, { for: '1h' })
  expect(found).toEqual({ rows: [{ n: 1 }] })
})

const OIDS = [16, 23, 25, 701]
const wrap = (text: string) => ({ text })
const TYPES = { types: { all: { to: 23, from: OIDS, parse: wrap, serialize: String } } }

async function withParsers(driver: string): Promise<Mill> {
  const url = await databaseOfFile()
  if (driver === 'node-postgres') {
    const types = new TypeOverrides()
    for (const oid of OIDS) types.setTypeParser(oid, wrap)
    return openOn(new Pool({ connectionString: url, types }))
  }
  if (driver === 'embedded') {
    const pglite = await startPglite()
    onTestFinished(() => pglite.close())
    for (const oid of OIDS) pglite.parsers[oid] = wrap
    return open(pglite, { migrate: 'auto', logger: false })
  }
  const library = driver === 'postgres.js' ? postgres : await postgres3()
  return openOn(library(url, { ...TYPES, transform: postgres.camel }))
}

for (const [driver, key] of [
  ['node-postgres', 'user_id'],
  ['postgres.js', 'userId'],
  ['postgres.js 3', 'userId'],
  ['embedded', 'user_id'],
] as const) {
  test(
    `on ${driver}, the application's parsers and transforms apply only to tx.query`,
    slowUnless(driver === 'node-postgres' || driver === 'postgres.js'),
    async () => {
      await using mill = await withParsers(driver)
      const seen = await inTransaction(mill, async (tx) => [
        (await tx.query('select 7 as user_id')).rows,
        (await tx.enqueue(mail)).outcome,
        (await tx.jobs.cancel({ kind: mail, dedupKey: 'key' })).applied,
      ])
      expect(seen).toEqual([[{ [key]: { text: '7' } }], 'inserted', 1])
    },
  )
}
