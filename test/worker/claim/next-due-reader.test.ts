import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const mail = defineJob('mail')
const POLLS = new Set(['poll_all', 'next_due', 'read_queues', 'soonest_schedules'])

test(
  'an idle worker without notifications polls with one statement a second',
  { tags: ['slow'] },
  async () => {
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
    expect(polls).toEqual(['poll_all', 'poll_all', 'poll_all'])
  },
)

test('that statement finds a resumed queue and a new schedule', { tags: ['slow'] }, async () => {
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

test(
  'a worker without free slots still polls for pauses and schedules',
  { tags: ['slow'] },
  async () => {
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
  },
)
