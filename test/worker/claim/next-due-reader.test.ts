// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { manualReplicas } from '../../limits/replicas.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const mail = defineJob('mail')
const POLLS = new Set([
  'poll_all',
  'poll_changes',
  'check_queues',
  'next_due',
  'read_queues',
  'soonest_schedules',
])

test('an idle worker without notifications polls with one statement a second', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  using sent = watchStatements(t.schema)
  await t.mill
    .worker()
    .handle(mail, () => undefined)
    .start()
  async function passSecond(): Promise<void> {
    t.clock.advance(1_000)
    await sent.quiet()
  }
  await sent.quiet()
  await passSecond()
  await passSecond()
  const before = sent.names.length
  for (let second = 0; second < 3; second += 1) await passSecond()
  const polls = sent.names.slice(before).filter((name) => POLLS.has(name))
  expect(polls).toEqual(['poll_all', 'poll_all', 'poll_changes'])
})

test.each<[string, string, (mill: Mill) => Promise<unknown>]>([
  ['a job', 'claim_jobs', (mill) => mill.enqueue(mail, undefined, { priority: 9 })],
  ['a delayed job', 'poll_all', (mill) => mill.enqueue(mail, undefined, { delay: '20s' })],
  ['a job in a group', 'seek_queues', (mill) => mill.enqueue(mail, undefined, { group: 'a' })],
  ['a pause', 'poll_all', (mill) => mill.queues.pause('default')],
  ['a limit', 'poll_all', (mill) => mill.queues.limit('other', { concurrency: 1 })],
  ['a schedule', 'poll_all', (mill) => mill.schedule('daily', { every: '1d', kind: mail })],
])(
  'after some idle seconds a smaller statement polls, and %s leads to %s',
  async (_title, expected, change) => {
    await using t = await manualReplicas({ wake: 'poll' })
    const other = await t.join()
    await t.mill
      .worker()
      .handle(mail, () => undefined)
      .start()
    await t.idle()
    await t.pass(6_000, 1_000)
    using sent = watchStatements(t.schema)
    await t.pass(1_000, 1_000)
    expect([sent.count('poll_changes'), sent.count(expected)]).toEqual([1, 0])
    await change(other)
    t.clock.advance(1_000)
    await until(() => sent.count(expected) > 0)
  },
)

test('an idle worker sends none of the large statements', async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  await t.mill
    .worker()
    .handle(mail, () => undefined)
    .start()
  await t.pass(6_000, 1_000)
  using sent = watchStatements(t.schema)
  await t.pass(12_000, 1_000)
  const large = ['claim_jobs', 'poll_all', 'look_before_marks', 'wake_jobs']
  expect(large.filter((name) => sent.count(name) > 0)).toEqual([])
  expect(sent.count('poll_signals')).toBeGreaterThan(0)
})

test('the poll finds a resumed queue and a new schedule', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  await using other = await setup({ wake: 'poll', schema: t.schema })
  using sent = watchStatements(t.schema)
  await other.mill.queues.pause('default')
  await t.mill.enqueue(mail)
  let ran = 0
  await t.mill
    .worker()
    .handle(mail, () => void (ran += 1))
    .start()
  await sent.quiet()
  expect(ran).toBe(0)

  await other.mill.queues.resume('default')
  await other.mill.schedule('daily', { every: '1d', kind: mail })
  await t.sql.query('update schedules set next_fire_at = $1', [new Date(NOON + 1_030)])
  t.clock.advance(1_000)
  await until(() => ran === 1)
  await sent.quiet()
  t.clock.advance(30)
  await until(() => sent.count('fire_schedules') === 1)
})

test('a worker without free slots still polls for pauses and schedules', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  using sent = watchStatements(t.schema)
  using runs = gate()
  await t.mill.enqueue(mail)
  await t.mill
    .worker({ concurrency: 1, ahead: 0 })
    .handle(mail, () => runs.enter('mail'))
    .start()
  await until(() => runs.now === 1)
  await sent.quiet()
  const before = sent.names.length
  t.clock.advance(1_100)
  await until(() => sent.names.slice(before).filter((name) => POLLS.has(name)).length === 2)
  expect(sent.names.slice(before)).toEqual(
    expect.arrayContaining(['read_queues', 'soonest_schedules']),
  )
})
