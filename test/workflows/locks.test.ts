import { expect, test } from 'vitest'
import { defineJob } from 'millrace'
import type { Lock, Run } from 'millrace'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { startFlow, endOf, fail, flow, untilSuspended } from './flows.ts'

test.each<[string, (run: Run) => unknown]>([
  ['a wait', (run) => run.sleep('a day', '1d')],
  ['a step that fails', (run) => run.step('ship', () => fail())],
])('a lock that is held at %s is released, and other locks stay', async (_where, abandon) => {
  await using t = await manualSetup()
  await using _other = await t.mill.lock('other', { ttl: '1h' })
  const locking = defineJob('locking')
  let signal: AbortSignal | undefined
  await t.mill
    .worker()
    .handle(locking, async (_input, run) => {
      await using lock = await t.mill.lock('own', { ttl: '1h' })
      signal = lock.signal
      await abandon(run)
    })
    .start()
  await t.mill.enqueue(locking)

  await until(() => signal?.aborted)
  await until(() => t.mill.tryLock('own', { ttl: '1h' }))
  expect(await t.mill.tryLock('other', { ttl: '1h' })).toBeNull()
})

test('a kind that had no steps so far is suspended, and its lock is released', async () => {
  await using t = await setup()
  const mixed = defineJob('mixed')
  const worker = t.mill.worker({ grace: 0 }).handle(mixed, async (_input, run) => {
    if (run.number === 1) return run.pause({ for: 1 })
    await using _lock = await t.mill.lock('own', { ttl: '1h' })
    return [await run.sleep('a day', '1d')]
  })
  await worker.start()
  const { id } = await t.mill.enqueue(mixed)
  await untilSuspended(t.sql, id, 2)

  expect(await until(() => t.mill.tryLock('own', { ttl: '1h' }))).toMatchObject({ name: 'own' })
})

test('work that a step has left behind keeps the locks that it takes later', async () => {
  await using t = await setup()
  using later = gate()
  let taking: Promise<Lock> | undefined
  const id = await startFlow(t.mill, async (run) => {
    await run.step('connect', () => {
      taking = later.enter('').then(() => t.mill.lock('refresh', { ttl: '1m' }))
    })
    later.open()
    await taking
    await run.waitFor('go')
  })
  await untilSuspended(t.sql, id)
  expect(await (await taking)?.release()).toBe(true)
})

test.each(['before', 'after'])(
  'a lock that is taken %s the suspension, around the promise of a helper, is released',
  async (when) => {
    await using t = await manualSetup()
    using rerun = gate()
    let lock: Lock | undefined
    const id = await startFlow(t.mill, async (run) => {
      // A late lock makes the job run again, which would take the lock before the test sees its release.
      if (run.number > 1) await rerun.enter('')
      const approve = async () => [await run.waitFor('go')]
      const approval = approve()
      const taken = gate()
      if (when === 'before') void run.step('keep it running', () => taken.enter(''))
      else if (run.number === 1) await untilSuspended(await t.session(), run.id)
      return t.mill.withLock('own', { ttl: '1h' }, (held) => {
        lock = held
        taken.open()
        return approval
      })
    })
    if (when === 'before') {
      await untilSuspended(t.sql, id)
      await until(() => lock?.signal.aborted)
      t.clock.advance(60_000)
    }
    await until(async () => (await t.sql.query('select from locks where holder is null')).rowCount)
    await t.mill.signal(flow, id, 'go', 7)
    rerun.open()
    expect(await endOf(t, id)).toEqual([7])
  },
)

test('a function of withLock beside a wait keeps its lock until it ends', async () => {
  await using t = await manualSetup()
  using work = gate()
  let lock: Lock | undefined
  const id = await startFlow(t.mill, (run) =>
    Promise.all([
      t.mill.withLock('own', { ttl: '1h' }, (held) => ((lock = held), work.enter(''))),
      until(() => work.now).then(() => run.waitFor('go')),
    ]),
  )
  await untilSuspended(t.sql, id)
  await until(() => lock?.signal.aborted)
  expect(await t.mill.tryLock('own', { ttl: '1h' })).toBeNull()
  work.open()
  await until(() => t.mill.tryLock('own', { ttl: '1h' }))
})
