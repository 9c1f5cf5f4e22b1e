// @module-tag slow
import { defineJob, open } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { millrace } from '../support/command-line.ts'
import { orders } from '../support/streams.ts'
import { freshNamespace } from './namespace.ts'

test('commands that delete or overwrite leave an audit entry with their reason', async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema, logger: false })
  const report = defineJob('report')
  const ended = await mill.enqueue(report)
  await mill.jobs.cancel(ended.id)
  const { id } = await mill.enqueue(report)
  for (const n of [1, 2, 3]) await mill.publish(orders, { n })
  await mill.streams.read(orders)
  await mill.streams.save(orders, 'billing', 2)
  await mill
    .worker()
    .handle(defineJob('old'), () => undefined)
    .run({ until: 'idle' })

  const commands = {
    'streams remove-consumer orders billing': {
      what: 'remove-consumer',
      name: 'orders',
      before: { consumer: 'billing', offset: 2 },
    },
    'streams trim orders --before 3': { what: 'trim-stream', name: 'orders', count: 2 },
    'cleanup --finished-before 2999-01-01T00:00:00Z': { what: 'clean-up-jobs', count: 1 },
    'kinds forget old': { what: 'forget-kind', name: 'old' },
    'schedules set nightly report --every 1d': { what: 'set-schedule', name: 'nightly' },
    [`jobs signal ${id} go`]: { what: 'signal-jobs', name: 'report', jobId: id },
    [`jobs copy ${id}`]: { what: 'enqueue-jobs', name: 'report', count: 1 },
  }
  for (const command of Object.keys(commands)) {
    const result = await millrace([...command.split(' '), '--by', 'ada', '--why', command, ...args])
    expect(result).toMatchObject({ code: 0 })
  }
  expect((await collect(mill.decisions.list({ what: 'all' }))).toReversed()).toMatchObject(
    Object.entries(commands).map(([why, entry]) => ({ ...entry, by: 'ada', why })),
  )

  await mill.schedules.pause('nightly', { by: 'bob', why: 'do not resume' })
  expect((await millrace(['schedules', 'list', ...args])).out).toMatch(/bob +do not resume/)
})
