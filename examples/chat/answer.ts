// One job writes one answer, and each call of the model or a tool is a step. Copy this file.
import {
  APICallError,
  convertToModelMessages,
  createUIMessageStream,
  streamText,
  toUIMessageStream,
} from 'ai'
import type {
  FlexibleSchema,
  JSONValue,
  LanguageModel,
  ModelMessage,
  UIMessage,
  UIMessageChunk,
} from 'ai'
import { defineHandlers, defineJob, GiveUp, jsonOf, RateLimited, typed } from 'millrace'
import type { FollowEnd, Mill, StepContext } from 'millrace'

const MAX_TURNS = 5

/** An answer has metadata once its job has ended. */
export type Message = UIMessage<{ state: FollowEnd['state'] }>

/**
 * A tool throws this if the service has definitely not acted, and the model reads the message. Other errors are retried
 * with the same key. The model never gets those: after a timeout, it might repeat the call with a new key.
 */
export class Refusal extends Error {}

export interface Tool<Input = unknown> {
  description: string
  inputSchema: FlexibleSchema<Input>
  /** A crash can repeat the call, with the same key. It is not named `execute`, which the SDK would call itself. */
  call(input: Input, options: { idempotencyKey: string; signal: AbortSignal }): Promise<unknown>
}

interface Assistant {
  model: LanguageModel
  tools: Record<string, Tool>
}

export const answer = defineJob('answer', {
  input: typed<{ chat: string; messages: Message[] }>(),
  output: jsonOf<UIMessageChunk>(),
  // A 429 holds the whole queue, and does not count as a failure.
  queue: 'chat',
  expires: '10m',
  // A chat has one answer in progress at a time.
  dedup: { key: ({ chat }) => chat, scope: 'live' },
  merge: 'keep',
  // Someone is waiting, so recover quickly from errors and crashes.
  retry: { failures: 4, backoff: { type: 'exponential', base: '500ms' } },
  lease: '10s',
  steps: { timeout: '5m' },
})

export function createHandlers({ model, tools }: Assistant) {
  return defineHandlers().handle(answer, async (input, run) => {
    // An earlier answer may have been stopped between a tool's call and its result.
    const messages = await convertToModelMessages(input.messages, {
      ignoreIncompleteToolCalls: true,
    })

    for (let turn = 1; turn <= MAX_TURNS; turn += 1) {
      const reply = await run.step(`model ${turn}`, (_key, { emit, signal }) =>
        ask({ model, tools }, messages, { emit, signal }),
      )
      if (reply.calls.length === 0) return
      messages.push(...reply.messages)

      for (const [index, { toolName, toolCallId, input, invalid }] of reply.calls.entries()) {
        if (invalid) continue // the SDK has put the error in reply.messages
        const name = `${toolName} ${turn}.${index + 1}`
        const output = await run.step(name, async (idempotencyKey, { emit, signal }) => {
          try {
            const result = await tools[toolName].call(input, { idempotencyKey, signal })
            // The SDK accepts only JSON, so a Date must become a string.
            const value: JSONValue = JSON.parse(JSON.stringify(result ?? null))
            emit({ type: 'tool-output-available', toolCallId, output: value })
            return { type: 'json', value } as const
          } catch (error) {
            if (!(error instanceof Refusal)) throw error
            emit({ type: 'tool-output-error', toolCallId, errorText: error.message })
            return { type: 'error-text', value: error.message } as const
          }
        })
        messages.push({
          role: 'tool',
          content: [{ type: 'tool-result', toolCallId, toolName, output }],
        })
      }
    }
    throw new GiveUp(`The model still calls tools after ${MAX_TURNS} turns.`)
  })
}

/** Calls the model once, and emits its reply. */
async function ask(
  { model, tools }: Assistant,
  messages: ModelMessage[],
  { emit, signal }: Pick<StepContext<typeof answer>, 'emit' | 'signal'>,
) {
  let failure: unknown
  const reply = streamText({
    model,
    tools,
    messages,
    abortSignal: signal,
    maxRetries: 0,
    onError: ({ error }) => {
      failure ??= error
    },
  })
  const chunks = toUIMessageStream({ stream: reply.stream, sendStart: false, sendFinish: false })
  for await (const chunk of chunks) {
    if (chunk.type !== 'error' && chunk.type !== 'abort') emit(chunk)
  }
  // The SDK reports aborts and errors as chunks. Unless they are thrown, the step records half a reply.
  signal.throwIfAborted()
  if (failure !== undefined) throw classify(failure)

  const calls = (await reply.toolCalls).map(({ toolName, toolCallId, input, invalid }) => ({
    toolName,
    toolCallId,
    input,
    invalid,
  }))
  return { messages: await reply.responseMessages, calls, usage: await reply.usage }
}

/** A rate limit waits as long as the provider asks, a rejected request is final, and all else is retried. */
function classify(error: unknown): unknown {
  if (!APICallError.isInstance(error)) return error
  const { statusCode = 0, responseHeaders, responseBody, isRetryable, message } = error
  // OpenAI also responds with 429 if the balance is empty. Check your provider's code for that.
  if (responseBody?.includes('"insufficient_quota"')) return new GiveUp(message, { cause: error })
  if (statusCode === 429) return RateLimited.fromHeader(responseHeaders?.['retry-after'])
  return statusCode >= 400 && !isRetryable ? new GiveUp(message, { cause: error }) : error
}

/** Streams an answer from its start, in the format of `useChat`. */
export function readAnswer(mill: Pick<Mill, 'jobs'>, id: string, signal?: AbortSignal) {
  return createUIMessageStream({
    async execute({ writer }) {
      writer.write({ type: 'start', messageId: id })
      let modelSegment
      const openCalls = new Map<string, string>()
      for await (const event of mill.jobs.follow(answer, id, { signal })) {
        if (event.type === 'data') {
          const { data } = event
          if (data.type === 'start-step') modelSegment = event.segment
          if (data.type === 'tool-input-available') openCalls.set(data.toolCallId, data.toolName)
          if (data.type === 'tool-output-available' || data.type === 'tool-output-error') {
            openCalls.delete(data.toolCallId)
          }
          // The other fields of `finish-step` describe tools that the SDK runs itself.
          writer.write(data.type === 'finish-step' ? { type: data.type } : data)
        }
        // `reset-step` erases the model's latest reply, including its tool calls. A repeated tool
        // must not cause that: its new output replaces the old one.
        if (event.type === 'reset' && event.segment === modelSegment) {
          writer.write({ type: 'reset-step' })
          openCalls.clear()
        }
        if (event.type === 'end') {
          // As text, this stays in the history of the next answer, which omits the call itself.
          for (const [id, toolName] of openCalls) {
            const delta = `The ${toolName} call may have taken effect. Check before you repeat it.`
            writer.write({ type: 'text-start', id })
            writer.write({ type: 'text-delta', id, delta })
            writer.write({ type: 'text-end', id })
          }
          writer.write({ type: 'finish', messageMetadata: { state: event.state } })
        }
      }
    },
  })
}
