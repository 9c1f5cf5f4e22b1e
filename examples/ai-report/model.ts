// A local stub, which needs no key and no network. To use a real model, export your provider's instead.
import { randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { MockLanguageModelV4 } from 'ai/test'

const TOKEN_MS = 100

export const model = new MockLanguageModelV4({
  async doStream({ prompt, abortSignal: signal }) {
    const [topic = '', ...requests] = prompt
      .flatMap((message) => (message.role === 'user' ? message.content : []))
      .map((part) => (part.type === 'text' ? part.text : ''))
    const tokens = (requests.length > 1 ? SUMMARY : draft(topic)).split(/(?<= )/)
    return {
      stream: new ReadableStream({
        async start(stream) {
          stream.enqueue({ type: 'text-start', id: 'answer' })
          for (const delta of tokens) {
            await pause(TOKEN_MS, undefined, { signal })
            stream.enqueue({ type: 'text-delta', id: 'answer', delta })
          }
          stream.enqueue({ type: 'text-end', id: 'answer' })
          stream.enqueue({
            type: 'finish',
            finishReason: { unified: 'stop', raw: 'stop' },
            usage: {
              inputTokens: { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 },
              outputTokens: { total: tokens.length, text: tokens.length, reasoning: 0 },
            },
          })
          stream.close()
        },
      }),
    }
  },
})

const SUMMARY = '\n\nSummary: demand grew in every region.'

/** Differs at each call, as the answer of a real model does. */
function draft(topic: string): string {
  const regions = ['north', 'east', 'south', 'west'].map(
    (region) =>
      `In the ${region}, demand grew by ${randomInt(2, 40)} per cent. ` +
      `We won ${randomInt(100, 900)} new customers, and delivered in ${randomInt(2, 9)} days on average.`,
  )
  return [`Report on ${topic}`, ...regions].join('\n\n')
}
