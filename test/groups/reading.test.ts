import { describe, expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../src/index.ts'
import type { JobFilter, Mill } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const sync = defineJob('sync', {
  input: typed<string>(),
  queue: 'sync',
  signals: { go: typed<null>() },
})

/** Each job's input is its queue and group. The queues beside "sync" sort directly around its groups. */
async function fill(mill: Mill): Promise<void> {
  for (const queue of ['sync', 'sync\t', 'sync 2'])
    for (const group of [undefined, 'acme', 'bolt'])
      await mill.enqueue(sync, `${queue}/${group ?? ''}`, { queue, group })
}

async function inputs(mill: Mill, filter: JobFilter): Promise<readonly unknown[]> {
  return (await collect(mill.jobs.list(filter, { order: 'oldest' }))).map(({ input }) => input)
}

const claimAll = (mill: Mill) => mill.claim({ kinds: [sync], queues: ['sync*'], limit: 100 })

describe('filters', () => {
  test('queue includes its groups, and group matches in every queue, in all states', async () => {
    await using t = await manualSetup()
    async function expectMatches(): Promise<void> {
      expect(await inputs(t.mill, { queue: 'sync' })).toEqual(['sync/', 'sync/acme', 'sync/bolt'])
      expect(await inputs(t.mill, { group: 'acme' })).toEqual([
        'sync/acme',
        'sync\t/acme',
        'sync 2/acme',
      ])
      expect(await inputs(t.mill, { queue: 'sync', group: ['bolt', 'x'] })).toEqual(['sync/bolt'])
      expect(await inputs(t.mill, { group: [] })).toEqual([])
    }
    await fill(t.mill)
    await expectMatches()
    const handles = await claimAll(t.mill)
    await expectMatches()
    await Promise.all(handles.map((handle) => handle.fail(new Error('never'))))
    await expectMatches()
    expect(await collect(t.mill.jobs.dead({ queue: 'sync' }))).toHaveLength(3)
    expect(await collect(t.mill.jobs.dead({ queue: 'sync', group: 'acme' }))).toMatchObject([
      { queue: 'sync', group: 'acme' },
    ])
  })

  test('reschedule, signal, cancel and retry change only the jobs that match', async () => {
    await using t = await manualSetup()
    const { jobs } = t.mill
    await fill(t.mill)
    const acme = { queue: 'sync', group: 'acme' }
    await jobs.reschedule(acme, { delay: '1h' })
    expect(await inputs(t.mill, { waiting: 'scheduled' })).toEqual(['sync/acme'])
    await jobs.signal(sync, { group: 'bolt' }, 'go', null)
    expect((await t.sql.query('select from signals')).rowCount).toBe(3)
    await jobs.cancel({ queue: 'sync' })
    expect(await inputs(t.mill, { state: 'cancelled' })).toHaveLength(3)
    await jobs.retry({ ...acme, state: 'cancelled' })
    expect(await inputs(t.mill, { state: 'cancelled' })).toEqual(['sync/', 'sync/bolt'])
    expect(await inputs(t.mill, { ...acme, state: 'pending' })).toEqual(['sync/acme'])
  })
})

describe('queues', () => {
  test('lists and statistics have each queue once, with the jobs of its groups', async () => {
    await using t = await manualSetup()
    await fill(t.mill)
    await t.mill.enqueue(sync, 'later', { group: 'cora', delay: '1h' })
    const [done, dead] = await t.mill.claim({ kinds: [sync], queues: ['sync 2'], limit: 3 })
    await done?.complete()
    await dead?.fail(new Error('never'))
    const queues = ['sync', 'sync\t', 'sync 2']
    expect((await t.mill.queues.list()).map(({ queue }) => queue)).toEqual(queues.slice(0, 2))
    expect((await t.mill.jobs.stats()).queues).toMatchObject([
      { queue: 'sync', due: { value: 3 }, scheduled: { value: 1 } },
      { queue: 'sync\t', due: { value: 3 } },
      { queue: 'sync 2', due: { value: 0 }, running: 1, dead: { value: 1 } },
    ])
    t.clock.advance(20_000)
    const totals = await until(async () => {
      const all = await t.mill.jobs.totals()
      return all.length > 0 && all
    })
    expect(totals).toMatchObject([{ enqueued: 4 }, { enqueued: 3 }, { enqueued: 3, completed: 1 }])
    expect((await t.mill.jobs.rates()).kinds.map(({ queue }) => queue).toSorted()).toEqual(queues)
  })

  test('the oldest due job is not one of a paused group', { tags: ['slow'] }, async () => {
    await using t = await manualSetup()
    await t.mill.enqueue(sync, 'old', { group: 'acme' })
    await t.mill.queues.pause('sync', { group: 'acme' })
    t.clock.advance(5_000)
    await t.mill.enqueue(sync, 'new', { group: 'bolt' })
    expect((await t.mill.jobs.stats()).queues).toMatchObject([
      { due: { value: 2 }, oldestDueAt: new Date(NOON + 5_000) },
    ])
    expect(await t.mill.queues.list()).toMatchObject([{ paused: false, startable: 1 }])
  })

  test(
    'next lists the first job of each group before the second ones',
    { tags: ['slow'] },
    async () => {
      await using t = await manualSetup()
      for (const input of ['a1', 'a2', 'a3', 'b1', 'b2', 'c1'])
        await t.mill.enqueue(sync, input, { group: input.slice(0, 1) })
      await t.mill.enqueue(sync, 'none')
      await t.mill.queues.pause('sync', { group: 'c' })
      const groups = async (options = {}): Promise<unknown> =>
        (await t.mill.queues.next('sync', options)).map(({ group }) => group ?? '-').join('')
      expect(await groups()).toBe('ab-aba')
      expect(await groups({ limit: 2 })).toBe('ab')
      expect(await groups({ group: 'b' })).toBe('bb')
      expect(await groups({ group: 'c' })).toBe('c')
    },
  )

  test(
    'groups lists those with jobs or settings by name, page by page',
    { tags: ['slow'] },
    async () => {
      await using t = await manualSetup()
      const { queues } = t.mill
      await t.mill.enqueue(sync, '', { group: 'runs' })
      await claimAll(t.mill)
      await fill(t.mill)
      await t.mill.enqueue(sync, '', { group: 'later', delay: '1h' })
      await queues.pause('sync', { group: 'paused' })
      await queues.limit('sync', { rate: { limit: 5, per: '1s' } }, { group: 'bolt' })
      await queues.limit('sync', { concurrency: 1 }, { group: 'reset' })
      await queues.limit('sync', {}, { group: 'reset' })
      const all = await collect(queues.groups('sync'))
      expect(all).toMatchObject([
        { group: 'acme', due: { value: 1, exact: true }, oldestDueAt: new Date(NOON), running: 0 },
        { group: 'bolt', override: { rate: { limit: 5, per: 1_000 } } },
        { group: 'later', due: { value: 0 }, oldestDueAt: null, override: null },
        { group: 'paused', paused: true },
        { group: 'runs', running: 1 },
      ])
      const first = await queues.groups('sync', { limit: 3 }).page()
      const second = await queues.groups('sync', { cursor: first.next ?? undefined }).page()
      expect([...first.items, ...second.items]).toEqual(all)
      expect(second.next).toBeNull()
    },
  )

  test(
    'decisions show the group, and are found by the name of its queue',
    { tags: ['slow'] },
    async () => {
      await using t = await manualSetup()
      const options = { group: 'acme', by: 'ada' }
      await t.mill.queues.pause('sync', options)
      await t.mill.queues.resume('sync', options)
      await t.mill.queues.limit('sync', { concurrency: 2 }, options)
      expect(await collect(t.mill.decisions.list({ name: 'sync' }))).toMatchObject(
        ['set-queue', 'resume-queue', 'pause-queue'].map((what) => ({
          what,
          name: 'sync',
          ...options,
        })),
      )
    },
  )

  test(
    'the view all_jobs has the queue and the group in two columns',
    { tags: ['slow'] },
    async () => {
      await using t = await setup()
      for (const group of ['a', 'b', 'c'])
        await t.sql.query(`select enqueue_in_group($1, 'sync', '"x"', 'sync')`, [group])
      await t.sql.query(`update ready set due_at = due_at - interval '1 minute'`)
      const [first] = await t.mill.claim({ kinds: [sync], queues: ['sync'], limit: 2 })
      await first?.complete()
      await t.mill.enqueue(sync, '')
      const { rows } = await t.sql.query(
        'select queue, state, group_name is null as none from all_jobs order by 2, 3',
      )
      expect(rows).toEqual([
        { queue: 'sync', state: 'completed', none: false },
        { queue: 'sync', state: 'pending', none: false },
        { queue: 'sync', state: 'pending', none: true },
        { queue: 'sync', state: 'running', none: false },
      ])
    },
  )
})

describe('the group of a new job', { tags: ['slow'] }, () => {
  test('a copy keeps the group and the cost', async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(sync, '', { group: 'acme', cost: 7 })
    const copy = await t.mill.jobs.copy(id)
    expect(await t.mill.jobs.get(copy.id)).toMatchObject({ queue: 'sync', group: 'acme' })
    expect((await t.sql.query(`select from jobs where options ->> 'cost' = '7'`)).rowCount).toBe(2)
  })

  test('a merge that replaces the input takes the new group, and a key is per kind', async () => {
    await using t = await manualSetup()
    const dedup = { key: 'one', acrossGroups: true }
    const enqueue = (group: string, merge: 'keep' | 'replace') =>
      t.mill.enqueue(defineJob('keyed', { input: typed<string>(), dedup, merge }), group, {
        group,
      })
    const { id } = await enqueue('acme', 'keep')
    await enqueue('bolt', 'keep')
    expect(await t.mill.jobs.get(id)).toMatchObject({ input: 'acme', group: 'acme' })
    await enqueue('cora', 'replace')
    expect(await collect(t.mill.jobs.list())).toMatchObject([{ id, input: 'cora', group: 'cora' }])
  })

  test('a schedule shows its group, and its jobs have it', async () => {
    await using t = await manualSetup()
    const options = { kind: sync, input: '', every: '1m', group: 'acme', overlap: 'allow' } as const
    const fields = { queue: 'sync', group: 'acme' }
    expect(await t.mill.schedule('minutely', options)).toMatchObject(fields)
    await t.mill.schedule('keyed', { ...options, dedup: { key: 'one', scope: 'pending' } })
    await t.mill.schedules.runNow('minutely')
    const groups: unknown[] = []
    const worker = t.mill.worker().handle(sync, (_input, run) => void groups.push(run.group))
    t.clock.advance(60_000)
    await worker.start()
    await until(() => groups.length === 3)
    expect(groups).toEqual(['acme', 'acme', 'acme'])
    expect(await t.mill.schedules.list()).toMatchObject([fields, fields])
  })

  test('a hook has the group of its own kind, not that of the job that ended', async () => {
    await using t = await manualSetup()
    const plain = defineJob('plain', { input: typed<unknown>() })
    const grouped = defineJob('grouped', { input: typed<unknown>(), group: 'ops' })
    await t.mill.enqueue(defineJob('order', { whenCancelled: plain, group: 'acme' }))
    await t.mill.enqueue(defineJob('order', { whenCancelled: grouped, group: 'acme' }))
    await t.mill.jobs.cancel({ kind: 'order' })
    const hooks = await collect(t.mill.jobs.list({ state: 'pending' }))
    expect(Object.fromEntries(hooks.map(({ kind, group }) => [kind, group]))).toEqual({
      plain: undefined,
      grouped: 'ops',
    })
  })

  test('a delivery shows the group of its message', async () => {
    await using t = await manualSetup()
    const outbox = defineOutbox('hooks', { message: typed<string>(), group: (text) => text })
    const groups = new Set<unknown>()
    await t.mill.send(outbox, 'acme')
    await t.mill.send(outbox, 'acme', { group: 'bolt' })
    const worker = t.mill.worker()
    await worker.deliver(outbox, (_message, { group }) => void groups.add(group)).start()
    await until(() => groups.size === 2)
    expect(groups).toEqual(new Set(['acme', 'bolt']))
  })
})
