import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  countRows,
  setup,
} from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const charge = defineJob('charge', {
  input: typed<{ cents: number }>(),
  result: typed<{ receipt: string }>(),
  carry: { tries: 0 },
  retry: { failures: 3, backoff: { type: 'fixed', base: '10s', jitter: 0 } },
})
const ping = defineJob('ping')

test('a claimed job has its input and its methods, and completes with its result', async () => {
  await using t = await setup()
  const { mill, sql, schema } = t
  const { id } = await mill.enqueue(charge, { cents: 5 }, { queue: 'money' })
  expect(await mill.claim({ kinds: [charge] })).toEqual([])
  const [handle] = await mill.claim({ kinds: [charge], queues: ['money'] })
  expect(handle).toMatchObject({
    id,
    kind: 'charge',
    queue: 'money',
    input: { cents: 5 },
    run: 1,
    failures: 0,
    carry: { tries: 0 },
  })
  const running = await mill.jobs.get(charge, id)
  expect(running).toMatchObject({ state: 'running', leaseEndsAt: handle?.leaseEndsAt })
  expect(await handle?.complete({ receipt: 'r1' })).toBe(true)
  expect(await mill.jobs.get(charge, id)).toMatchObject({
    state: 'completed',
    result: { receipt: 'r1' },
  })
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test('the first settling method decides; later ones return false and write nothing', async () => {
  await using t = await setup()
  const { mill, sql, schema } = t
  const { id } = await mill.enqueue(ping)
  const [handle] = await mill.claim({ kinds: [ping] })
  const results = await Promise.all([handle?.complete(), handle?.release(), handle?.fail('no')])
  expect(results).toEqual([true, false, false])
  expect(await handle?.heartbeat()).toBe(false)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
  await assertRunsRecordedOnce(sql, schema)
})

test('retry counts a failure, waits for the backoff of the job or the given delay, and leaves the job dead at its limit', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const { id } = await mill.enqueue(charge, { cents: 1 })
  const [first] = await mill.claim({ kinds: [charge] })
  if (first === undefined) throw new Error('nothing was claimed')
  first.carry = { tries: 1 }
  expect(await first.retry({ error: new Error('busy') })).toBe(true)
  expect(await mill.jobs.get(charge, id)).toMatchObject({
    state: 'pending',
    waiting: 'retrying',
    failures: 1,
    dueAt: new Date(clock.now() + 10_000),
  })
  expect(await mill.claim({ kinds: [charge] })).toEqual([])
  clock.advance(10_000)
  const [second] = await mill.claim({ kinds: [charge] })
  expect(second).toMatchObject({ run: 2, failures: 1, carry: { tries: 1 } })
  expect(await second?.retry({ delay: '1s' })).toBe(true)
  clock.advance(1_000)
  const [third] = await mill.claim({ kinds: [charge] })
  expect(await third?.retry({ delay: '1s', error: new Error('again') })).toBe(true)
  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'dead',
    reason: 'failed',
    failures: 3,
    error: { message: 'again' },
  })
})

test('fail leaves the job dead at once, with the given reason', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(charge, { cents: 1 })
  const [handle] = await t.mill.claim({ kinds: [charge] })
  expect(await handle?.fail(new TypeError('no such account'))).toBe(true)
  expect(await t.mill.jobs.get(id)).toMatchObject({
    state: 'dead',
    reason: 'gave-up',
    error: { name: 'TypeError', message: 'no such account' },
  })
})

test('pause and release count no failure; a pause keeps the carry, a release the position in the queue', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const { id } = await mill.enqueue(charge, { cents: 1 })
  const due = (await mill.jobs.get(id))?.createdAt
  const [first] = await mill.claim({ kinds: [charge] })
  expect(await first?.release()).toBe(true)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0, dueAt: due })
  const [second] = await mill.claim({ kinds: [charge] })
  if (second === undefined) throw new Error('nothing was claimed')
  second.carry.tries = 7
  expect(await second.pause({ for: '5s' })).toBe(true)
  expect(await mill.jobs.get(charge, id)).toMatchObject({ waiting: 'paused', failures: 0 })
  clock.advance(5_000)
  const [third] = await mill.claim({ kinds: [charge] })
  expect(third).toMatchObject({ run: 3, carry: { tries: 7 } })
  const journal = await collect(mill.jobs.journal(id))
  expect(journal.map(({ outcome }) => outcome)).toEqual(['released', 'paused'])
})

test('leaving the scope releases the jobs that are not settled, and no others', async () => {
  await using t = await setup()
  const { mill } = t
  const ids = [await mill.enqueue(ping), await mill.enqueue(ping)].map(({ id }) => id)
  {
    const [one, two] = await mill.claim({ kinds: [ping], limit: 2 })
    await using first = one ?? null
    await using second = two ?? null
    expect(second?.id).toBe(ids[1])
    await first?.complete()
  }
  expect(await mill.jobs.get(ids[0] ?? '')).toMatchObject({ state: 'completed' })
  expect(await mill.jobs.get(ids[1] ?? '')).toMatchObject({ state: 'pending', failures: 0, run: 1 })
})

test('closing the client releases the jobs that are not settled', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const { id } = await other.mill.enqueue(ping)
  await other.mill.claim({ kinds: [ping] })
  await other.mill.close()
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('a heartbeat extends the lease, but not after its end, even if no other worker took the job', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.enqueue(ping)
  const [handle] = await mill.claim({ kinds: [ping], lease: '10s' })
  const startedAt = clock.now()
  expect(handle?.leaseEndsAt).toEqual(new Date(startedAt + 10_000))
  clock.advance(9_000)
  expect(await handle?.heartbeat()).toBe(true)
  expect(handle?.leaseEndsAt).toEqual(new Date(startedAt + 19_000))
  // A shorter one never brings the end nearer.
  expect(await handle?.heartbeat('1s')).toBe(true)
  expect(handle?.leaseEndsAt).toEqual(new Date(startedAt + 19_000))
  clock.advance(10_000)
  expect(await handle?.heartbeat()).toBe(false)
})

test('a settlement after the end of the lease is accepted unless another worker took the job', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const { id } = await mill.enqueue(ping)
  const [handle] = await mill.claim({ kinds: [ping], lease: '10s' })
  clock.advance(60_000)
  expect(await handle?.complete()).toBe(true)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

test('with strict every method returns false after the end of the lease', async () => {
  await using t = await manualSetup()
  const { mill, clock, sql, schema } = t
  for (let count = 0; count < 6; count += 1) await mill.enqueue(ping)
  const handles = await mill.claim({ kinds: [ping], lease: '10s', limit: 6, strict: true })
  const [a, b, c, d, e, f] = handles
  clock.advance(9_999)
  expect(await a?.complete()).toBe(true)
  clock.advance(1)
  const results = [
    await b?.complete(),
    await c?.retry(),
    await d?.fail('no'),
    await e?.pause({ for: '1s' }),
    await f?.release(),
    await f?.heartbeat(),
  ]
  expect(results).toEqual([false, false, false, false, false, false])
  expect(await countRows(sql, schema)).toEqual({ jobs: 6, ready: 0, leases: 5, finished: 1 })
})

test(
  'a claimed job that is never settled is recovered as a failure, and a later settlement returns false',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, sql, schema } = t
    const { id } = await mill.enqueue(ping, undefined, { retry: { failures: 5, backoff: 'fixed' } })
    const [handle] = await mill.claim({ kinds: [ping], lease: '100ms' })
    const worker = mill.worker({ queues: ['elsewhere'] }).handle(ping, () => undefined)
    await worker.start()
    await until(async () => (await mill.jobs.get(id))?.state === 'pending')
    expect(await handle?.complete()).toBe(false)
    const [entry] = await collect(mill.jobs.journal(id))
    expect(entry).toMatchObject({ outcome: 'stale-recovered', recoveredBy: worker.id, failures: 1 })
    await assertEachJobInOneTable(sql, schema)
  },
)

test('a pause with a carry that JSON cannot hold settles nothing, a result that it cannot hold completes the job without it', async () => {
  await using t = await setup()
  const { mill } = t
  const { id } = await mill.enqueue(charge, { cents: 1 })
  const [handle] = await mill.claim({ kinds: [charge] })
  if (handle === undefined) throw new Error('nothing was claimed')
  handle.carry.tries = Number.NaN
  await expect(handle.pause({ for: '1s' })).rejects.toThrow('the carry cannot be stored')
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running' })
  // @ts-expect-error -- JSON has no bigint
  expect(await handle.complete({ receipt: 1n })).toBe(true)
  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'completed',
    resultNotStored: expect.stringContaining('receipt: '),
    note: expect.stringMatching(/^the result is not stored: receipt: /),
  })
})
