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

test.each([
  ['assigns an outer variable loses', '// Wrong: after', undefined],
  ['returns its value keeps', 'sendLabel(address', 'Elm Street'],
])('a step that %s the address at a replay', async (_how, text, expected) => {
  const labels: unknown[] = []
  await runSnippet(text, {
    findAddress: () => 'Elm Street',
    sendLabel: (address: unknown) => void labels.push(address),
  })
  expect(labels).toEqual([expected])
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
  expect(output.lines).toEqual([])
})
