import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, typed } from 'millrace'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { JOB_STATES, KEY } from '../sql/job-states.ts'
import { slowUnless } from '../support/tags.ts'
import { flow, workOn } from './flows.ts'

const which = { dedupKey: KEY }
const live = { dedup: { key: KEY, scope: 'live' } } as const

async function receivers({ sql }: Setup): Promise<readonly string[]> {
  const { rows } = await sql.query<{ job_id: string }>('select job_id from signals order by id')
  return rows.map(({ job_id: id }) => id)
}

for (const [state, arrange] of Object.entries(JOB_STATES)) {
  test(
    `a signal by key has the same result in a transaction if the job is ${state}`,
    slowUnless(state === 'running' || state === 'dead'),
    async () => {
      await using t = await setup()
      await arrange(t)
      await t.sql.query('begin')
      const inside = await t.mill.in(t.sql).signal(flow, which, 'other', 1)
      await t.sql.query('rollback')
      expect(inside).toEqual(await t.mill.signal(flow, which, 'other', 1))
    },
  )
}

test('a signal by key finds the job of its own transaction, and no other kind or key', async () => {
  await using t = await setup()
  await t.mill.enqueue(defineJob('other', { signals: { go: typed() } }), undefined, live)
  await t.mill.enqueue(flow, undefined, { dedup: { key: 'other', scope: 'live' } })
  await t.sql.query('begin')
  const tx = t.mill.in(t.sql)
  const [{ id }, sent] = await Promise.all([
    tx.enqueue(flow, undefined, live),
    tx.signal(flow, which, 'go', 7),
  ])
  await t.sql.query('commit')
  expect(sent).toEqual({ matched: 1, applied: 1 })
  expect(await receivers(t)).toEqual([id])
  await workOn(t.mill, (run) => run.waitFor('go'))
  expect(await t.mill.jobs.wait(id)).toMatchObject({ result: 7 })
})

test('the transaction of a run signals by key', async () => {
  await using t = await setup()
  const sender = defineJob('sender')
  const { id } = await t.mill.enqueue(flow, undefined, live)
  await t.mill
    .worker()
    .handle(sender, (_input, run) =>
      run.transaction(async (tx) => void (await tx.signal(flow, which, 'go', 1))),
    )
    .start()
  await t.mill.jobs.wait((await t.mill.enqueue(sender)).id)
  expect(await receivers(t)).toEqual([id])
})

/** Sends a signal by key, and makes a change between its search and its write. */
async function signalAround(t: Setup, change: () => Promise<unknown>): Promise<unknown> {
  const session = await t.session()
  await session.query('begin')
  const query = session.query.bind(session)
  let isChanged = false
  Reflect.set(session, 'query', async (...args: unknown[]) => {
    if (!isChanged && JSON.stringify(args).includes('insert_signals')) {
      isChanged = true
      await change()
    }
    return Reflect.apply(query, session, args)
  })
  const sent = await t.mill.in(session).signal(flow, which, 'go', 1)
  await session.query('commit')
  expect(isChanged).toBe(true)
  return sent
}

test('a job that is claimed during the call gets the signal', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(flow, undefined, live)
  expect(await signalAround(t, () => t.mill.claim({ kinds: [flow] }))).toMatchObject({ applied: 1 })
  expect(await receivers(t)).toEqual([id])
})

test('if the job ends during the call, the next job of its key gets the signal', async () => {
  await using t = await setup()
  let { id } = await t.mill.enqueue(flow, undefined, live)
  const sent = await signalAround(t, async () => {
    await t.mill.jobs.cancel(id)
    id = (await t.mill.enqueue(flow, undefined, live)).id
  })
  expect(sent).toEqual({ matched: 1, applied: 1 })
  expect(await receivers(t)).toEqual([id])
})

test('a transaction takes no other filter', async () => {
  await using t = await setup()
  await t.sql.query('begin')
  for (const filter of [{}, null, { dedupKey: undefined }, { ...which, queue: 'default' }]) {
    // @ts-expect-error -- JavaScript can pass them
    const sending = t.mill.in(t.sql).signal(flow, filter, 'go', 1)
    await expect(sending).rejects.toThrow(InvalidOptionError)
  }
  await t.sql.query('commit')
})
