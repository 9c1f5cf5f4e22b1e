import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const sync = defineJob('sync', {
  input: typed<string>(),
  result: typed<string | undefined>(),
  dedup: { key: (name) => name, scope: 'live' },
})
const next = defineJob('next')

/** Returns an open transaction that has locked the lease. */
async function replacing(t: Setup, id: string): Promise<Client> {
  const tx = await t.session()
  await tx.query('begin')
  await tx.query('select cancel_job($1)', [id])
  await t.mill.in(tx).enqueue(sync, 'locked', { delay: '1h' })
  return tx
}

test.each([
  ['nothing', 'completed'],
  ['a result', 'completed'],
  ['a keyed follow-up', 'completed'],
  ['an error', 'cancelled'],
])(
  'a locked lease delays only its own run, which ends with %s',
  { tags: ['slow'] },
  async (ending, state) => {
    await using t = await setup()
    using held = gate()
    await t.mill
      .worker()
      .handle(sync, async (name, run) => {
        await held.enter(name)
        if (ending === 'an error' && name === 'locked') throw new Error('refused')
        if (ending === 'a keyed follow-up') void run.enqueue(next, undefined, { dedup: name })
        return ending === 'a result' ? name : undefined
      })
      .start()
    const locked = await t.mill.enqueue(sync, 'locked')
    const other = await t.mill.enqueue(sync, 'other')
    await until(() => held.now === 2)
    const tx = await replacing(t, locked.id)
    held.open()
    const stateOf = async (id: string) => (await t.mill.jobs.get(id))?.state
    await until(async () => (await stateOf(other.id)) === 'completed')
    expect(await stateOf(locked.id)).toBe('running')
    await tx.query('commit')
    await until(async () => (await stateOf(locked.id)) === state)
    expect(held.names).toHaveLength(2)
    await assertRunsRecordedOnce(t.sql, t.schema)
  },
)

async function twoHandles(t: Setup, strict: boolean) {
  const { id } = await t.mill.enqueue(sync, 'locked')
  const [locked] = await t.mill.claim({ kinds: [sync], limit: 1, strict })
  await t.mill.enqueue(sync, 'other')
  const [other] = await t.mill.claim({ kinds: [sync], limit: 1, strict })
  return { locked, other, tx: await replacing(t, id) }
}

test.each([false, true])('a locked lease delays no other handle (strict: %s)', async (strict) => {
  await using t = await setup()
  const { locked, other, tx } = await twoHandles(t, strict)
  const completed = locked?.complete('late')
  expect(await other?.complete('early')).toBe(true)
  await tx.query('rollback')
  expect(await completed).toBe(true)
})

test('a handle that extends a locked lease delays no other', async () => {
  await using t = await setup()
  const { locked, other, tx } = await twoHandles(t, false)
  const extended = locked?.heartbeat('5m')
  expect(await other?.heartbeat('5m')).toBe(true)
  await tx.query('rollback')
  expect(await extended).toBe(true)
})

test('a handle rejects if the lock outlasts its lease', async () => {
  await using t = await manualSetup()
  const { locked, tx } = await twoHandles(t, false)
  const completed = locked?.complete('late').catch((error: unknown) => error)
  await t.mill.jobs.stats()
  t.clock.advance(120_000)
  expect(await completed).toMatchObject({ sqlstate: '55P03', retryable: true })
  await tx.query('rollback')
})
