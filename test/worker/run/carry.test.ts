import { expect, test } from 'vitest'
import { defineJob, GiveUp, typed } from '../../../src/index.ts'
import type { CarryOf, Run } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { endOfRun, none } from '../../support/end-of-run.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const walk = defineJob('walk', {
  input: typed<string>(),
  carry: { page: 0, seen: emptyStrings() },
  retry: { failures: 4, backoff: { type: 'fixed', base: '1s', jitter: 0 } },
})

function emptyStrings(): string[] {
  return []
}

type Walk = Run<typeof walk>

/** One job whose n-th run calls the n-th handler; resolves when all have run. */
async function runInSequence(
  bench: ManualSetup,
  handlers: readonly ((run: Walk) => unknown)[],
): Promise<{ readonly id: string; readonly carries: readonly CarryOf<typeof walk>[] }> {
  const { mill, clock, sql, schema } = bench
  const carries: CarryOf<typeof walk>[] = []
  const worker = mill.worker().handle(walk, (_input, run) => {
    carries.push(structuredClone(run.carry))
    return handlers[run.number - 1]?.(run)
  })
  const { id } = await mill.enqueue(walk, 'x')
  await worker.start()
  for (let done = 1; done <= handlers.length; done += 1) {
    await until(async () => (await sql.query('select from timeline')).rows.length === done)
    clock.advance(1_000)
  }
  await worker.stop()
  await assertRunsRecordedOnce(sql, schema)
  return { id, carries }
}

test('a pause and a failure keep the carry as it was assigned, a return leaves it as it was before', async () => {
  await using bench = await manualSetup()
  const { id, carries } = await runInSequence(bench, [
    (run) => {
      run.carry.page = 1
      return run.pause({ for: '1s' })
    },
    (run) => {
      run.carry = { page: 2, seen: ['b'] }
      throw new Error('half way')
    },
    (run) => {
      run.carry.page = 3
    },
  ])
  expect(carries).toEqual([
    { page: 0, seen: [] },
    { page: 1, seen: [] },
    { page: 2, seen: ['b'] },
  ])
  const job = await bench.mill.jobs.get(walk, id)
  expect(job).toMatchObject({ state: 'completed', carry: { page: 2, seen: ['b'] } })
})

test('a run that dies, gives up or is cancelled leaves the carry as it was before', async () => {
  await using bench = await manualSetup()
  const { id } = await runInSequence(bench, [
    (run) => {
      run.carry.page = 1
      return run.pause({ for: '1s' })
    },
    (run) => {
      run.carry.page = 2
      throw new GiveUp('no further')
    },
  ])
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'dead', carry: { page: 1 } })

  const worker = bench.mill.worker().handle(walk, async (_input, run) => {
    await bench.mill.jobs.cancel(run.id)
    run.carry.page = 9
    return run.pause({ for: '1s' })
  })
  const cancelled = await bench.mill.enqueue(walk, 'y')
  await worker.start()
  await until(async () => (await bench.mill.jobs.get(cancelled.id))?.state === 'cancelled')
  expect(await bench.mill.jobs.get(cancelled.id)).toMatchObject({ carry: null })
})

test('a run that is released at shutdown leaves the carry as it was before', async () => {
  await using bench = await manualSetup()
  const { mill } = bench
  const worker = mill.worker({ abort: 'at-stop' }).handle(walk, async (_input, run) => {
    run.carry.page = 5
    await new Promise((_resolve, reject) => {
      run.signal.addEventListener('abort', () => reject(run.signal.reason))
    })
  })
  const { id } = await mill.enqueue(walk, 'x')
  await worker.start()
  await until(async () => (await mill.jobs.get(id))?.state === 'running')
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0, carry: null })
})

test('a run that is ended by its timeout keeps its carry as it was at that moment', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  const slow = defineJob('slow', { carry: 0, timeout: '5s' })
  using runs = gate()
  const worker = mill.worker().handle(slow, async (_input, run) => {
    run.carry = 7
    await runs.enter('slow')
    run.carry = 8
  })
  const { id } = await mill.enqueue(slow)
  await worker.start()
  await until(() => runs.now === 1)
  clock.advance(5_000)
  await until(async () => (await mill.jobs.get(id))?.state === 'pending')
  expect(await mill.jobs.get(id)).toMatchObject({ failures: 1, carry: 7 })
  runs.open()
})

test('a run that changes its carry object changes neither the kind nor a later job', async () => {
  await using bench = await manualSetup()
  const first = await runInSequence(bench, [push])
  await bench.sql.query('delete from finished')
  const second = await runInSequence(bench, [push])
  expect([first.carries, second.carries]).toEqual([
    [{ page: 0, seen: [] }],
    [{ page: 0, seen: [] }],
  ])
})

test('a carry that did not change is not written', async () => {
  await using bench = await manualSetup()
  await runInSequence(bench, [
    (run) => {
      run.carry = { page: 0, seen: [] }
      return run.pause({ for: '1s' })
    },
    () => undefined,
  ])
  expect((await bench.sql.query('select from carries')).rows).toEqual([])
})

test('a carry is read back unchanged: key order, U+0000, half a surrogate pair', async () => {
  await using bench = await manualSetup()
  const odd = { page: 1.5, seen: ['\u0000', '\ud800', '\\u0000', ''] }
  const { carries } = await runInSequence(bench, [
    (run) => {
      run.carry = odd
      return run.pause({ for: '1s' })
    },
    () => undefined,
  ])
  expect(carries[1]).toEqual(odd)
})

test('a pause with a carry that cannot be stored throws, and the handler may catch that', async () => {
  await using bench = await manualSetup()
  const { carries } = await runInSequence(bench, [
    (run) => {
      corruptCarry(run)
      expect(() => run.pause({ for: '1s' })).toThrow(/^the carry cannot be stored: page: .*bigint/)
      run.carry.page = 1
      return run.pause({ for: '1s' })
    },
    () => undefined,
  ])
  expect(carries.map(({ page }) => page)).toEqual([0, 1])
})

test('a run that throws is retried with the old carry if the new one cannot be stored', async () => {
  await using bench = await manualSetup()
  const { id, carries } = await runInSequence(bench, [
    (run) => {
      corruptCarry(run)
      throw new RangeError('too far')
    },
    () => undefined,
  ])
  expect(carries.map(({ page }) => page)).toEqual([0, 0])
  expect(await collect(bench.mill.jobs.journal(id))).toMatchObject([
    {
      outcome: 'retried',
      error: { message: expect.stringMatching(/^too far; and the carry cannot be stored: page: /) },
    },
    { outcome: 'completed' },
  ])
})

test('the default carry may depend on the input, and is computed at each run that has nothing stored', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  let isBroken = true
  const kind = defineJob('from-input', {
    input: typed<number>(),
    carry: (input) => {
      if (isBroken) throw new Error('not today')
      return { left: input }
    },
    retry: { backoff: { type: 'fixed', base: '1s', jitter: 0 } },
  })
  const seen: number[] = []
  const worker = mill.worker().handle(kind, (_input, run) => {
    seen.push(run.carry.left)
  })
  const { id } = await mill.enqueue(kind, 3)
  await worker.start()
  // A function that throws may be fixed: the job waits, and has not failed.
  await until(async () => (await collect(mill.jobs.journal(id))).length === 1)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  isBroken = false
  clock.advance(1_000)
  await until(() => seen.length === 1)
  expect(seen).toEqual([3])
})

test('a stored carry that cannot be read ends the job dead before its handler is called', async () => {
  const end = await endOfRun(walk, none, {
    async readLargeValues(row) {
      row.payload = '"x"'
      row.carry = '{"page":'
      return true
    },
  })
  expect(end).toMatchObject({
    type: 'update',
    update: { outcome: 'dead', reason: 'undecodable', error: expect.stringContaining('JSON') },
  })
})

function push(run: Walk): void {
  run.carry.seen.push('changed')
}

// A caller without types.
function corruptCarry(run: Walk): void {
  Reflect.set(run.carry, 'page', 1n)
}
