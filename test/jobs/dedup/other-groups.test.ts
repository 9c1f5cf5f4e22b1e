import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { JobKind } from 'millrace'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import { testMill } from 'millrace/testing'
import { boundariesOf, startUnrelatedWorker } from '../../schedules/fire/fired.ts'
import { collect } from '../../support/collect.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { addJob, publish } from '../add-job/calls.ts'
import { claimNext } from './claims.ts'

const REFUSED = /in another group has this key.*Add the group to the key.*dedup\.acrossGroups/
const key = 'order/7'
const MODES = {
  pending: { key },
  live: { key, scope: 'live' },
  rerun: { key, scope: 'live', rerun: true },
  record: { key, scope: 'record' },
  throttle: { key, throttle: '1h' },
  debounce: { key, debounce: '1h' },
} as const

/** Its input is its group, or empty for none. */
const invoiceOf = (dedup: Dedup<string>, merge?: 'independent') =>
  defineJob('invoice', {
    keep: { completed: '7d' },
    input: typed<string>(),
    group: (tenant) => tenant || undefined,
    dedup,
    merge,
  })

type Call = (t: Setup, kind: JobKind, tenant: string) => Promise<string | undefined>

const CALLS: Readonly<Record<string, Call>> = {
  enqueue: async ({ mill }, kind, tenant) => (await mill.enqueue(kind, tenant)).id,
  enqueueMany: async ({ mill }, kind, tenant) => (await mill.enqueueMany(kind, [tenant]))[0]?.id,
  async 'a transaction'({ mill, sql }, kind, tenant) {
    await sql.query('begin')
    try {
      return (await mill.in(sql).enqueue(kind, tenant)).id
    } finally {
      // An aborted transaction would answer with ROLLBACK.
      expect((await sql.query('commit')).command).toBe('COMMIT')
    }
  },
  add_job: ({ sql }, kind, tenant) =>
    addJob(sql, kind.name, { payload: JSON.stringify(tenant), group_name: tenant }).catch(
      (error: Error & { hint: string }) => Promise.reject(new Error(error.hint)),
    ),
}

async function inputsOf({ mill }: Pick<Setup, 'mill'>): Promise<unknown[]> {
  const jobs = await collect(mill.jobs.list({ kind: 'invoice' }))
  return jobs.map(({ input }) => String(input)).toSorted()
}

describe.each(Object.entries(MODES))('%s', (name, dedup) => {
  const invoice = invoiceOf(dedup)

  test('each call is refused while a job of another group waits or runs', async () => {
    await using t = await setup()
    await publish(t, [invoice])
    const { id } = await t.mill.enqueue(invoice, 'a')
    for (const call of Object.values(CALLS)) {
      await expect(call(t, invoice, 'b')).rejects.toThrow(REFUSED)
      expect(await call(t, invoice, 'a')).toBe(id)
    }
    await t.mill.jobs.reschedule(id, { delay: 0 })
    await claimNext(t, invoice)
    for (const call of Object.values(CALLS))
      await expect(call(t, invoice, 'b')).rejects.toThrow(REFUSED)
    expect(await inputsOf(t)).toEqual(['a'])
    for (const call of Object.values(CALLS)) await call(t, invoice, 'a')
  })

  test('within one batch, enqueueMany writes nothing and enqueue refuses only that call', async () => {
    await using t = await setup()
    await expect(t.mill.enqueueMany(invoice, ['a', 'b'])).rejects.toThrow(REFUSED)
    expect(await inputsOf(t)).toEqual([])
    const calls = ['a', 'b', 'a'].map((tenant) => t.mill.enqueue(invoice, tenant))
    const statuses = (await Promise.allSettled(calls)).map(({ status }) => status)
    expect(statuses).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(await inputsOf(t)).toEqual(['a'])
  })

  test(
    'a call that has waited for the commit of another group is refused',
    slowUnless(name === 'pending'),
    async () => {
      await using t = await setup()
      await publish(t, [invoice])
      const other = await t.session()
      for (const call of Object.values(CALLS)) {
        await other.query('begin')
        const { id } = await t.mill.in(other).enqueue(invoice, 'a')
        const outcome = call(t, invoice, 'b').catch(String)
        const blocked =
          'select from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))'
        await until(async () => (await other.query(blocked)).rows.length > 0)
        await other.query('commit')
        expect(await outcome).toMatch(REFUSED)
        await t.mill.jobs.cancel(id)
        await t.mill.jobs.remove(id, { by: 'test' })
        await t.sql.query('delete from throttles')
      }
    },
  )

  test('with acrossGroups, all groups share one job', slowUnless(name === 'pending'), async () => {
    await using t = await setup()
    const shared = invoiceOf({ ...dedup, acrossGroups: true })
    await publish(t, [shared])
    const { id } = await t.mill.enqueue(shared, 'a')
    for (const [tenant, call] of Object.entries(CALLS))
      expect(await call(t, shared, tenant)).toBe(id)
    expect((await t.mill.enqueue(shared, 'b', { dedup: { scope: 'live' } })).id).toBe(id)
    expect((await t.mill.kinds.get('invoice'))?.dedup).toMatchObject({ acrossGroups: true })
  })

  test('a job without a group matches any', slowUnless(name === 'record'), async () => {
    await using t = await setup()
    await publish(t, [invoice])
    const { id } = await t.mill.enqueue(invoice, '')
    for (const call of Object.values(CALLS)) {
      expect(await call(t, invoice, 'a')).toBe(id)
      expect(await call(t, invoice, '')).toBe(id)
    }
  })

  test.skipIf(name === 'record')(
    'a schedule whose key another group holds loses no time',
    slowUnless(name === 'throttle'),
    async () => {
      await using t = await manualSetup()
      using logged = notices(t.schema)
      await t.mill.enqueue(invoice, 'a')
      await t.mill.schedule('b', { every: '1m', kind: invoice, input: 'b' })
      await startUnrelatedWorker(t.mill)
      t.clock.advance(60_000)
      await until(async () => (await boundariesOf(t.mill, 'b')).length === 1)
      expect(await inputsOf(t)).toEqual(['a', 'b'])
      expect(logged.messages.join()).toContain('another group has the key')
    },
  )
})

const invoice = invoiceOf(key)

test('a merge of the same batch gives the waiting job its group', async () => {
  await using t = await setup()
  await t.mill.enqueue(invoice, '')
  const calls = await Promise.allSettled(['a', 'b'].map((each) => t.mill.enqueue(invoice, each)))
  expect(calls.map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
})

test('independent jobs of two groups may have one key', async () => {
  await using t = await setup()
  const independent = invoiceOf(key, 'independent')
  await publish(t, [independent])
  for (const [tenant, call] of Object.entries(CALLS)) {
    await call(t, independent, `running ${tenant}`)
    await claimNext(t, independent)
  }
  for (const [tenant, call] of Object.entries(CALLS)) await call(t, independent, tenant)
  expect(await inputsOf(t)).toHaveLength(8)
})

test.each([
  [false, ['a', 'b', 'a']],
  [true, ['a', 'b']],
])(
  'with acrossGroups: %s, a retry after another group has used the key runs %j',
  async (acrossGroups, expected) => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    const kind = invoiceOf({ key, acrossGroups })
    const ran: string[] = []
    const handlers = defineHandlers().handle(kind, (tenant) => {
      if (ran.push(tenant) === 1) throw new Error('the provider is down')
    })
    await mill.enqueue(kind, 'a', { retry: { failures: 1 } })
    await mill.drain(handlers)
    await mill.enqueue(kind, 'b')
    await mill.drain(handlers)
    await mill.jobs.retry({ kind, state: 'dead' })
    await mill.drain(handlers)
    expect(ran).toEqual(expected)
  },
)

test('a schedule and a published kind store acrossGroups, and those of 0.7.0 apply across groups', async () => {
  await using t = await setup()
  await t.mill.enqueue(invoice, 'a')
  const shared = invoiceOf({ key, acrossGroups: true })
  await t.mill.schedule('shared', { every: '1d', kind: shared, input: 'b' })
  await t.mill.schedules.runNow('shared')
  await t.mill.schedule('old', { every: '1d', kind: invoice, input: 'c' })
  await expect(t.mill.schedules.runNow('old')).rejects.toThrow(REFUSED)
  await t.sql.query(`update schedules set dedup = '{"type":"pending"}'`)
  await t.mill.schedules.runNow('old')
  expect(await inputsOf(t)).toEqual(['c'])

  await publish(t, [invoice])
  await t.sql.query(`update kinds set declaration = declaration #- '{dedup,mode,acrossGroups}'`)
  await addJob(t.sql, 'invoice', { payload: '"d"', group_name: 'd' })
  expect(await inputsOf(t)).toEqual(['d'])
})

test('inside a run, the error refuses the run instead of failing it', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const order = defineJob('order', { retry: { failures: 1 } })
  await mill.enqueue(invoice, 'a')
  const { id } = await mill.enqueue(order)
  const handlers = defineHandlers().handle(order, (_, run) =>
    run.transaction(async (tx) => void (await tx.enqueue(invoice, 'b'))),
  )
  await expect(mill.drain(handlers)).rejects.toThrow("Refused 'key-of-other-group'")
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test('only the kind sets acrossGroups, to a boolean', async () => {
  await using t = await setup()
  // @ts-expect-error -- JavaScript can pass it
  expect(() => invoiceOf({ key, acrossGroups: 'yes' })).toThrow('dedup.acrossGroups')
  // @ts-expect-error -- JavaScript can pass it
  const call = t.mill.enqueue(invoice, 'a', { dedup: { acrossGroups: true } })
  await expect(call).rejects.toThrow('Set dedup.acrossGroups in defineJob()')
})
