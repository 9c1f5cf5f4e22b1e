import { expect, test } from 'vitest'
import { defineHandlers, defineJob } from 'millrace'
import { until } from '../support/until.ts'
import { enqueueTasks, hang, reportWorker, task } from './incidents.ts'
import { openScene } from './scene.ts'
import type { OpenScene } from './scene.ts'

const pay = defineJob('pay', { retry: { failures: 1, crashes: 1 } })
const mail = defineJob('mail', { retry: { failures: 1 } })
const fail = (): Promise<never> => Promise.reject(new Error('no response'))
const handlers = defineHandlers().handle(pay, fail).handle(mail, fail).handle(task, fail)

function cureOf({ mill }: OpenScene, rule: string, subject: string): Promise<string> {
  return until(async () => {
    const findings = await mill.health.attention({ targets: { '*': '1m' } })
    return findings.find((each) => each.rule === rule && each.subject === subject)?.cure
  })
}

test.each([
  ['jobs-died', 2, 'retry 2 jobs'],
  ['runs-fail', 12, 'at least 12 so far'],
])(
  '%s counts what it retries, and retries no at-most-once jobs by filter',
  async (rule, length, count) => {
    await using t = await openScene()
    const inputs = Array.from({ length }, () => undefined)
    await t.mill.enqueueMany(pay, inputs)
    await t.mill.enqueueMany(mail, inputs)
    await t.mill.drain(handlers, { for: '1m' })

    expect(await cureOf(t, rule, 'mail')).toContain(count)
    const cure = await cureOf(t, rule, 'pay')
    expect(cure).toContain('whether its work was done')
    expect(cure).not.toContain('jobs retry --state')
  },
)

test('a workflow with a dead at-most-once descendant is not retried by filter', async () => {
  await using t = await openScene()
  const [order, checkout] = [defineJob('order'), defineJob('checkout')]
  await t.mill.enqueue(order)
  await t.mill.drain(
    handlers
      .handle(order, (_input, run) => run.call(checkout, undefined))
      .handle(checkout, (_input, run) => run.call(pay, undefined)),
    { for: '1m' },
  )
  expect(await cureOf(t, 'jobs-died', 'order')).not.toContain('jobs retry --state')
})

test('runs-fail advises no retry while no job is dead', async () => {
  await using t = await openScene()
  await enqueueTasks(t.mill, 12)
  await t.mill.drain(handlers, { for: '1m' })
  expect(await cureOf(t, 'runs-fail', task.name)).not.toContain('jobs retry')
})

test('a backlog of serial work is explained, and its limit is left alone', async () => {
  await using t = await openScene()
  await reportWorker(t.sql)
  await enqueueTasks(t.mill, 2)
  const { queue } = (await t.sql.query('select queue from ready')).rows[0]
  await t.mill.queues.limit(queue, { concurrency: 1 })
  await hang(t)
  t.mill.advance('2m')
  const cure = await cureOf(t, 'waits-too-long', queue)
  expect(cure).toContain('jobs explain')
  expect(cure).not.toMatch(/queues limit|raise/)
})

test('the command for the future jobs of an unknown kind only counts them', async () => {
  await using t = await openScene()
  await reportWorker(t.sql)
  await t.mill.enqueue(mail, undefined, { delay: '1d' })
  const { findings } = await t.mill.health.diagnose()
  expect(findings.find(({ code }) => code === 'kind-unknown')?.cure).toContain(
    '--kind mail --dry-run',
  )
})
