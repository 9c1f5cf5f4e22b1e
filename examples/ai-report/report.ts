import { writeFile } from 'node:fs/promises'
import { APICallError, streamText } from 'ai'
import type { ModelMessage } from 'ai'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { StepContext } from 'millrace'
import { model } from './model.ts'

export type Chunk = { type: 'text'; text: string } | { type: 'review' }

export const report = defineJob('report', {
  input: typed<{ owner: string; messages: ModelMessage[] }>(),
  output: typed<Chunk>(),
  signals: { approved: typed<undefined>() },
  steps: { timeout: '5m' },
})

export const handlers = defineHandlers().handle(report, async (input, run) => {
  let { messages } = input
  messages = await run.step('draft', (_key, { emit, signal }) =>
    ask({ emit, signal }, messages, 'Write a report.'),
  )

  // The README adds a step here.

  await run.step('request review', (_key, { emit }) => emit({ type: 'review' }))
  await run.waitFor('approved', { timeout: '7d' })
  await run.step('publish', () => writeFile(`data/published/${run.id}.txt`, textOf(messages)))
})

/** Emits the model's answer token by token, and returns the conversation including it. */
async function ask(
  { emit, signal }: Pick<StepContext<typeof report>, 'emit' | 'signal'>,
  history: ModelMessage[],
  content: string,
): Promise<ModelMessage[]> {
  const messages: ModelMessage[] = [...history, { role: 'user', content }]
  const answer = streamText({ model, messages, abortSignal: signal, maxRetries: 0 })
  // The SDK reports errors and aborts as parts. Unless they are thrown, the step records half an answer.
  for await (const part of answer.stream) {
    if (part.type === 'text-delta') emit({ type: 'text', text: part.text })
    if (part.type === 'error') throw classify(part.error)
    if (part.type === 'abort') throw signal.reason
  }
  return [...messages, ...(await answer.responseMessages)]
}

/** A rejected request is final. All else is retried after a backoff, including a 429. */
function classify(error: unknown): unknown {
  if (!APICallError.isInstance(error)) return error
  const { statusCode = 0, isRetryable, message } = error
  return statusCode >= 400 && !isRetryable ? new GiveUp(message, { cause: error }) : error
}

function textOf(messages: ModelMessage[]): string {
  return messages
    .filter((message) => message.role === 'assistant')
    .flatMap(({ content }) =>
      typeof content === 'string'
        ? content
        : content.map((part) => (part.type === 'text' ? part.text : '')),
    )
    .join('')
}
