// A real provider package, whose `fetch` is a local stub. Words in the question choose what the stub does.
import { randomUUID } from 'node:crypto'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'

type Pace = (signal: AbortSignal | undefined, token: string) => Promise<unknown>
type Prompt = { role: string; content: string | { text?: string }[] }[]

export const HELP =
  'I can track an order or refund it. Reload the page or restart the server while I write, and you still get every word once.'

/** `pace` is awaited before each token. */
export function createModel(pace: Pace) {
  const failed = new Set<string>()

  async function fetch(_url: unknown, init?: RequestInit): Promise<Response> {
    const { messages }: { messages: Prompt } = await new Response(init?.body).json()
    const question = textOf(messages.findLast(({ role }) => role === 'user')).toLowerCase()
    const last = messages.at(-1)
    const result = last?.role === 'tool' ? textOf(last) : undefined

    /** Fails the request, but not its retry. */
    function failsOnce(word: string): boolean {
      const request = word + JSON.stringify(messages)
      if (!question.includes(word) || failed.has(request)) return false
      failed.add(request)
      return true
    }

    if (question.includes('too long')) return errorResponse(400, 'The context is too long.')
    if (question.includes('no credit')) return errorResponse(429, 'Top up.', 'insufficient_quota')
    if (!result && failsOnce('busy')) return errorResponse(429, 'Slow down.')
    const isBroken = failsOnce(result ? 'break after' : 'break before')
    const tool = result ? undefined : /refund|track/.exec(question)?.[0]
    const text = result ? `Done: ${result}. ${HELP}` : HELP

    async function* events() {
      for (const content of (tool ? 'Let me look at that order.' : text).split(/(?<= )/)) {
        await pace(init?.signal ?? undefined, content)
        yield event({ content })
        if (isBroken && content.startsWith('order')) throw new Error('The connection was reset.')
      }
      if (tool) {
        const order = Number(/\d+/.exec(question)?.[0] ?? 1)
        const call = { name: tool, arguments: JSON.stringify({ order }) }
        yield event({ tool_calls: [{ index: 0, id: randomUUID(), function: call }] })
      }
      yield event({}, tool ? 'tool_calls' : 'stop')
    }
    return streamResponse(events())
  }

  return createOpenAICompatible({ name: 'stub', baseURL: 'http://stub.invalid', fetch })('stub')
}

function textOf(message: Prompt[number] | undefined): string {
  const content = message?.content ?? ''
  return typeof content === 'string' ? content : content.map(({ text }) => text).join('')
}

function event(delta: object, reason?: string): string {
  return `data: ${JSON.stringify({ choices: [{ delta, finish_reason: reason }] })}\n\n`
}

function streamResponse(events: AsyncIterator<string>): Response {
  const body = new ReadableStream({
    async pull(stream) {
      const { done, value } = await events.next()
      if (done) stream.close()
      else stream.enqueue(Buffer.from(value))
    },
  })
  return new Response(body)
}

function errorResponse(status: number, message: string, code?: string): Response {
  return Response.json({ error: { message, code } }, { status, headers: { 'retry-after': '2' } })
}
