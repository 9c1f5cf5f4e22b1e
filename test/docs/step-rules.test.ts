import { defineHandlers, defineJob } from 'millrace'
import { testMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { poolOfFile } from '../support/file-database.ts'
import { loadCode } from './crashes/load.ts'
import type { Fakes } from './crashes/load.ts'
import { fakeConsole } from './crashes/scenario.ts'
import { mailerOf } from './mailer.ts'

const fragment = defineJob('fragment')

async function runSnippet(text: string, fakes: Fakes): Promise<void> {
  await using mill = await testMill({ database: await poolOfFile() })
  const code = loadCode(['docs/guide/workflows.md', text], { orderId: 'A-17', ...fakes })
  const { id } = await mill.enqueue(fragment)
  const handlers = defineHandlers().handle(fragment, (_input, run) => code.execute<void>(run))
  await mill.drain(handlers, { for: '1d' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
}

test('a step that returns the address keeps it at a replay', async () => {
  const labels: unknown[] = []
  await runSnippet('sendLabel(address', {
    findAddress: () => 'Elm Street',
    sendLabel: (address: unknown) => void labels.push(address),
  })
  expect(labels).toEqual(['Elm Street'])
})

test('a step that checks the error of its SDK is retried with the same key', async () => {
  const keys: string[] = []
  const mailer = mailerOf(async (_orderId, key) => {
    if (keys.push(key) < 3) throw new Error('503')
  })
  await runSnippet('mailer.send(', { mailer })
  expect(keys).toEqual([keys[0], keys[0], keys[0]])
})

test('the subscription changes its key after a decline, and keeps it through any outage', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const responses = new Map<string, string>()
  let isDown = true
  function charge(_id: string, _month: number, key: string): string | undefined {
    if (!responses.has(key)) responses.set(key, responses.size === 0 ? 'declined' : 'paid')
    if (isDown && responses.get(key) === 'paid') throw new Error('the response was lost')
    return responses.get(key)
  }
  const output = fakeConsole()
  const at = ['docs/guide/workflow-recipes.md', '.handle(subscription'] as const
  const code = loadCode(at, { charge, console: output })
  const input = { subscriptionId: 'ada', since: mill.now.toISOString(), month: 0 }
  const { id } = await mill.enqueue(code.get('subscription'), input)
  await mill.drain(code.handlers(), { for: '3d' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'dead' })

  isDown = false
  await mill.jobs.retry(id)
  await mill.drain(code.handlers(), { for: '3d' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', input: { month: 1 } })
  expect([...responses.values()]).toEqual(['declined', 'paid'])
  expect(output.lines).toEqual(['ada, month 0: paid'])
})

test('the subscription bills twelve months at one local time, despite a repeated signup', async () => {
  await using mill = await testMill({
    database: await poolOfFile(),
    now: new Date('2027-01-17T08:00Z'),
  })
  const times: string[] = []
  function charge(): string {
    times.push(mill.now.toISOString().slice(5, 16))
    return 'paid'
  }
  const at = ['docs/guide/workflow-recipes.md', '.handle(subscription'] as const
  const code = loadCode(at, { charge, console: fakeConsole() })
  const input = { subscriptionId: 'ada', since: '2027-01-31T08:00Z', month: 0 }
  for (const duration of ['20d', '400d'] as const) {
    await mill.enqueue(code.get('subscription'), input)
    await mill.drain(code.handlers(), { for: duration })
  }
  expect(times).toHaveLength(12)
  expect(times.slice(0, 3)).toEqual(['01-31T08:00', '02-28T08:00', '03-31T07:00'])
})
