import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isToolUIPart, readUIMessageStream } from 'ai'
import { crashTest, fakeEffect } from 'millrace/testing'
import { answer, createHandlers, readAnswer } from './answer.ts'
import type { Message } from './answer.ts'
import { createModel, HELP } from './model.ts'
import { refund } from './tools.ts'

// The chunks of an answer are alike, so a few of them stand for all.
const options = { points: 'sampled' } as const

await test('wherever the job crashes, the answer is whole and the order is refunded once', async () => {
  await crashTest(async (mill) => {
    const pay = fakeEffect<number>('refund')
    const fakeRefund: typeof refund = {
      ...refund,
      call: ({ order }, { idempotencyKey }) => pay(order, { idempotencyKey }).then(() => 'paid'),
    }
    const model = createModel(async (signal) => signal?.throwIfAborted())
    const { id } = await mill.enqueue(answer, {
      chat: 'chat',
      messages: [{ id: 'question', role: 'user', parts: [{ type: 'text', text: 'Refund 42' }] }],
    })
    await mill.drain(createHandlers({ model, tools: { refund: fakeRefund } }), { for: '1h' })

    let message
    const stream = readAnswer(mill, id)
    for await (const update of readUIMessageStream<Message>({ stream, terminateOnError: true })) {
      message = update
    }
    assert.deepEqual(pay.applied, [42])
    assert.deepEqual(message?.metadata, { state: 'completed' })
    assert.deepEqual(message?.parts.flatMap(contentOf), [
      'Let me look at that order.',
      'paid',
      `Done: "paid". ${HELP}`,
    ])
  }, options)
})

function contentOf(part: Message['parts'][number]): unknown[] {
  if (isToolUIPart(part)) return [part.output]
  return part.type === 'text' ? [part.text] : []
}
