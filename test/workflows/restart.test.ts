import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineHandlers, defineJob, typed } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { startFlow, child, childrenOf, endOf, flow, stepsOf, untilSuspended } from './flows.ts'

const loop = defineJob('loop', {
  input: z.array(z.string()),
  result: typed<unknown>(),
  carry: 0,
  dedup: { key: 'the loop', scope: 'pending' },
  signals: { item: typed<string>() },
})
const notice = defineJob('notice', { input: typed<number>() })

test('a restart has the new input, new keys and the initial carry, and keeps id and unread signals', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const keys: string[] = []
  const notices: number[] = []
  const handlers = defineHandlers()
    .handle(notice, (count) => void notices.push(count))
    .handle(loop, async (items, run) => {
      if (items.length === 3) return { items, carry: run.carry }
      run.carry += 1
      await run.checkpoint()
      await run.step('work', (key) => void keys.push(key))
      const { data } = await run.receive('next', ['item'])
      await run.enqueue(notice, items.length, { name: 'notice' })
      return run.restart([...items, data])
    })
  const { id } = await mill.enqueue(loop, [])
  for (const item of ['a', 'b', 'c']) await mill.signal(loop, id, 'item', item)
  await mill.drain(handlers)

  expect(await mill.jobs.get(id)).toMatchObject({ result: { items: ['a', 'b', 'c'], carry: 0 } })
  expect(keys).toEqual([`${id}/work`, `${id}.1/work`, `${id}.2/work`])
  expect(notices).toEqual([0, 1, 2])
  expect((await mill.jobs.steps(id).page()).items).toEqual([])
  expect((await mill.jobs.signals(id).page()).items).toEqual([])
})

test(
  'a signal that waitFor has read is gone after a restart, and the next one counts',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill({ database: await poolOfFile() })
    const { id } = await mill.enqueue(loop, [])
    for (const item of ['a', 'a', 'b']) await mill.signal(loop, id, 'item', item)
    await mill.drain(
      defineHandlers().handle(loop, async (items, run) =>
        items.length === 3 ? items : run.restart([...items, await run.waitFor('item')]),
      ),
    )
    expect(await mill.jobs.get(id)).toMatchObject({ result: ['a', 'a', 'b'] })
  },
)

test(
  'the id of a read signal counts for seven days after a restart, and then takes no space',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const received: unknown[] = []
    const id = await startFlow(t.mill, async (run) => {
      const { data } = await run.receive('next', ['go'])
      await run.step('note', () => void received.push(data))
      return run.restart()
    })
    async function send(data: string, signalId: string, count: number) {
      await t.mill.signal(flow, id, 'go', data, { id: signalId })
      await until(async () => {
        t.clock.advance(50)
        return received.length === count && (await stepsOf(t.sql, id)).join() === 'next waiting'
      })
    }
    await send('first', 'a', 1)
    t.clock.advance(6 * 86_400_000)
    await send('again', 'a', 1)
    await send('second', 'b', 2)
    t.clock.advance(2 * 86_400_000)
    await send('third', 'c', 3)

    expect(received).toEqual(['first', 'second', 'third'])
    const { rows } = await t.sql.query(
      'select key, value from signals where not is_of_child order by key',
    )
    expect(rows).toEqual([
      { key: 'id:2:go:b', value: null },
      { key: 'id:2:go:c', value: null },
    ])
  },
)

test(
  'a job that has restarted takes no merges, which would bring back its old keys',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const worker = t.mill.worker().handle(loop, async (_items, run) => {
      await t.mill.queues.pause('default')
      return run.restart(['second'])
    })
    await worker.start()
    const { id } = await t.mill.enqueue(loop, ['first'])
    await until(async () => (await t.mill.jobs.get(loop, id))?.input[0] === 'second')

    expect((await t.mill.enqueue(loop, ['third'])).id).not.toBe(id)
  },
)

test(
  'a restart cancels open children, and the same call starts a new one',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      await Promise.race([run.call(child, 1), run.receive('next', ['go'])])
      return run.restart()
    })
    const [first = ''] = await childrenOf(t.sql, id)
    await untilSuspended(t.sql, id)
    // While the child is locked it cannot be cancelled, and the restart must wait.
    await t.sql.query('begin')
    await t.sql.query('select from ready where job_id = $1 for update', [first])
    await t.mill.signal(flow, id, 'go')
    await until(async () => (await stepsOf(t.sql, id)).includes('next completed'))
    await t.sql.query('commit')
    await untilSuspended(t.sql, id, 3)

    expect(await t.mill.jobs.get(first)).toMatchObject({ why: 'its parent has restarted' })
    expect(await childrenOf(t.sql, id)).not.toContain(first)
  },
)

test('a job that is cancelled during its last run keeps its log', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, async (run) => {
    await run.step('charge', () => 1)
    await t.mill.jobs.cancel(run.id)
    return run.restart()
  })
  expect(await endOf(t, id)).toBe('cancelled')
  expect(await stepsOf(t.sql, id)).toEqual(['charge completed'])
})

const restartWith = (input: string[]) =>
  runHandler(
    defineHandlers().handle(loop, (_items, run) => run.restart(input)),
    loop,
    [],
  )

test(
  'runHandler reports a restart, and an invalid input makes the job dead',
  { tags: ['slow'] },
  async () => {
    expect(await restartWith(['a'])).toMatchObject({ outcome: 'paused', restart: { input: ['a'] } })
    expect(await restartWith(JSON.parse('[7]'))).toMatchObject({
      outcome: 'dead',
      error: { name: 'InvalidInputError' },
    })
  },
)

test('a restart resets the count of crashes', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const handlers = defineHandlers().handle(loop, (items, run) =>
    items.length === 0 ? run.restart(['second']) : run.pause({ for: '1h' }),
  )
  const { id } = await mill.enqueue(loop, [], { retry: { crashes: 2 }, lease: '1s' })
  await mill.claim({ kinds: [loop] })
  await mill.drain(handlers, { for: '1m' })
  mill.advance('1h')
  expect(await mill.claim({ kinds: [loop] })).toHaveLength(1)
  await mill.drain(handlers, { for: '1m' })

  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', input: ['second'] })
})

test.each([
  ['keeps', false, 'sent'],
  ['deletes', true, null],
])(
  'a restart %s the signal of a waitFor that has lost a race, if awaited later: %s',
  { tags: ['slow'] },
  async (_what, isAwaited, expected) => {
    await using t = await manualSetup()
    let hasRestarted = false
    const id = await startFlow(t.mill, async (run) => {
      if (hasRestarted) return (await run.receive('left', ['go'], { timeout: 0 }))?.data ?? null
      const cancel = run.waitFor('go')
      await Promise.race([cancel.then(() => true), run.step('first', () => false)])
      await run.step('mail', async () => {
        await t.mill.signal(flow, run.id, 'go', 'sent')
        await until(async () => (await stepsOf(t.sql, run.id)).includes('go completed'))
      })
      if (isAwaited) await cancel
      hasRestarted = true
      return run.restart()
    })
    expect(await endOf(t, id)).toBe(expected)
  },
)
