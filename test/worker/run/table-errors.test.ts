import { expect, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const once = defineJob('once', { carry: 0, retry: { failures: 1 }, timeout: '1s' })
const child = defineJob('child')
const hooks = defineOutbox('hooks', {
  message: typed<string>(),
  key: () => 'key',
  onDead: 'continue',
})

type Handler = (run: Run<typeof once>) => Promise<unknown>

/** Runs the handler while inserts into the table fail, and returns the job after that run. */
async function runWithBroken(t: ManualSetup, table: string, handler: Handler): Promise<unknown> {
  const { id } = await t.mill.enqueue(once)
  await t.sql.query(`alter table ${table} add column required int not null default 0;
    alter table ${table} alter column required drop default`)
  await t.mill
    .worker()
    .handle(once, async (_input, run) => void (await handler(run)))
    .start()
  return until(async () => {
    const job = await t.mill.jobs.get(id)
    return job?.run === 1 && job.state !== 'running' && job
  })
}

async function checkpoint(run: Run<typeof once>): Promise<void> {
  run.carry = 1
  try {
    await run.checkpoint()
  } catch (cause) {
    // Otherwise the settlement would write the carry too, and wait for the repair.
    run.carry = 0
    throw new Error('no checkpoint', { cause })
  }
}

test.each<[string, string, Handler]>([
  ['a checkpoint', 'carries', checkpoint],
  ['a transaction', 'finished', (run) => run.transaction(async () => run.note('done'))],
  ['tx.enqueue', 'jobs', (run) => run.transaction((tx) => tx.enqueue(child))],
  ['the commit of a message', 'outbox_line', (run) => run.transaction((tx) => tx.send(hooks, 'a'))],
  ['a step near the timeout', 'steps', (run) => run.step('one', () => 1)],
  ['a transaction step', 'steps', (run) => run.transaction('one', async () => 1)],
  ['tx.enqueue in a step', 'jobs', (run) => run.transaction('one', (tx) => tx.enqueue(child))],
  ['a sleep', 'steps', (run) => run.sleep('one', '1h')],
  ['a call', 'children', (run) => run.call(child)],
])(
  'a table error in %s is not a failure, and the journal has it',
  { tags: ['slow'] },
  async (_what, table, handler) => {
    await using t = await manualSetup()

    expect(await runWithBroken(t, table, handler)).toMatchObject({ state: 'pending', failures: 0 })

    const { rows } = await t.sql.query('select outcome, error::text from journal')
    expect(rows).toEqual([{ outcome: 'retried', error: expect.stringContaining('23502') }])
    expect((await t.sql.query(`select from steps where outcome <> 'waiting'`)).rowCount).toBe(0)
  },
)

test.each<[string, Handler]>([
  ["the handler's own SQL", (run) => run.transaction((tx) => tx.query('select from missing'))],
  [
    'a transaction that the handler has aborted',
    (run) => run.transaction((tx) => tx.query('select from missing').catch(() => undefined)),
  ],
  [
    'GiveUp',
    (run) => checkpoint(run).catch((cause: unknown) => Promise.reject(new GiveUp('no', { cause }))),
  ],
])('an error of %s is a failure', { tags: ['slow'] }, async (_what, handler) => {
  await using t = await manualSetup()
  expect(await runWithBroken(t, 'carries', handler)).toMatchObject({ state: 'dead', failures: 1 })
})

test(
  'a handle throws a table error, and can complete its job after the repair',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.sql.query("alter table finished add constraint broken check (state <> 'completed')")
    await t.mill.enqueue(child)
    const [handle] = await t.mill.claim({ kinds: [child] })

    await expect(handle?.complete()).rejects.toMatchObject({ sqlstate: '23514' })
    await t.sql.query('alter table finished drop constraint broken')
    expect(await handle?.complete()).toBe(true)
  },
)

test('an at-most-once job is not repeated after a table error', async () => {
  await using t = await manualSetup()
  await t.mill.queues.set('default', { retry: { crashes: 1 } })
  expect(await runWithBroken(t, 'carries', checkpoint)).toMatchObject({ state: 'dead' })
})
