import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { readUIMessageStream } from 'ai'
import { defineHandlers, defineJob } from 'millrace'
import type { Mill } from 'millrace'
import { fakeEffect, testMill } from 'millrace/testing'
import { answer, createHandlers, readAnswer } from './answer.ts'
import type { Message } from './answer.ts'
import { createApp } from './app.ts'
import { createModel, HELP } from './model.ts'
import { refund } from './tools.ts'

const LOOKING = 'Let me look at that order.'
const model = createModel(async () => {})
const handlers = createHandlers({ model, tools: { refund } })

await test('a lasting rate limit delays no other kind, and ends the answer', async () => {
  await using mill = await testMill()
  const busy = createOpenAICompatible({
    name: 'stub',
    baseURL: 'http://stub.invalid',
    fetch: async () => new Response(null, { status: 429, headers: { 'retry-after': '3600' } }),
  })
  const mail = defineJob('mail')
  const all = [
    createHandlers({ model: busy('stub'), tools: {} }),
    defineHandlers().handle(mail, () => {}),
  ]
  const id = await ask(mill, 'Hello')
  await mill.drain(all)
  const other = await mill.enqueue(mail)
  await mill.drain(all)
  assert.equal((await mill.jobs.get(other.id))?.state, 'completed')
  assert.equal((await mill.jobs.get(id))?.state, 'pending')
  await mill.drain(all, { for: '11m' })
  assert.equal((await mill.jobs.get(id))?.state, 'dead')
})

await test('an empty balance is not retried', async () => {
  await using mill = await testMill()
  const id = await ask(mill, 'No credit')
  await mill.drain(handlers)
  assert.equal((await mill.jobs.get(id))?.state, 'dead')
})

await test("the model gets a tool's refusal", async () => {
  await using mill = await testMill()
  const id = await ask(mill, 'Refund order 0')
  await mill.drain(handlers, { for: '1m' })
  assert.deepEqual(await read(mill, id), [LOOKING, `Done: Order 0 does not exist. ${HELP}`])
})

await test('a refund that times out is reported to the user, and a retry keeps its key', async () => {
  await using mill = await testMill()
  const pay = fakeEffect<number>('refund')
  let isDown = true
  const slowRefund: typeof refund = {
    ...refund,
    async call({ order }, { idempotencyKey }) {
      await pay(order, { idempotencyKey })
      if (isDown) throw new Error('The request timed out')
      return 'paid'
    },
  }
  const handlers = createHandlers({ model, tools: { refund: slowRefund } })
  const id = await ask(mill, 'Refund order 7')
  await mill.drain(handlers, { for: '1h' })
  const notice = 'The refund call may have taken effect. Check before you repeat it.'
  assert.deepEqual(await read(mill, id), [LOOKING, notice])

  isDown = false
  await mill.jobs.retry(id)
  await mill.drain(handlers)
  assert.deepEqual(await read(mill, id), [LOOKING, `Done: "paid". ${HELP}`])
  assert.deepEqual(pay.applied, [7])
})

await test('a chat that cannot be stored gets a client error', async () => {
  await using mill = await testMill()
  const app = createApp(mill, AbortSignal.abort())
  async function post(message: Message): Promise<number> {
    const body = JSON.stringify({ id: 'chat', messages: [message] })
    const headers = { 'content-type': 'application/json' }
    return (await app.request('/api/chat', { method: 'POST', headers, body })).status
  }
  assert.equal(await post(question('x'.repeat(300_000))), 413)
  const metadata = JSON.parse('['.repeat(1_001) + ']'.repeat(1_001))
  assert.equal(await post({ ...question('Hello'), metadata }), 400)
})

function question(text: string): Message {
  return { id: 'question', role: 'user', parts: [{ type: 'text', text }] }
}

async function ask(mill: Mill, text: string): Promise<string> {
  return (await mill.enqueue(answer, { chat: 'chat', messages: [question(text)] })).id
}

/** The texts that the page shows. */
async function read(mill: Mill, id: string): Promise<string[]> {
  let parts: Message['parts'] = []
  const stream = readAnswer(mill, id)
  for await (const update of readUIMessageStream<Message>({ stream, terminateOnError: true })) {
    parts = update.parts
  }
  return parts.flatMap((part) => (part.type === 'text' ? part.text : []))
}
