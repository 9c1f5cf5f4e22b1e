// @module-tag slow
import { defineHandlers } from 'millrace'
import type { Handlers, OutboxDefinition } from 'millrace'
import { expect, test } from 'vitest'
import { loadCode } from '../docs/crashes/load.ts'
import type { Workflow } from '../docs/crashes/scenario.ts'
import { filesIn, sourcesIn } from '../docs/crashes/sources.ts'
import {
  assertOnceEach,
  LAST_ROUND,
  runOutageScenario,
  SUBJECTS,
} from '../docs/outages/scenario.ts'
import type { OutageScenario } from '../docs/outages/scenario.ts'

// The `ai` package is installed only in the examples. Their long tests use the real one.
const APICallError = { isInstance: (error: object) => 'statusCode' in error }

const SCENARIOS: readonly OutageScenario[] = [
  {
    title: 'each user gets one mail, with the kind that defineJob shows',
    at: ['src/worker/api.ts', '.handle(welcome'],
    async run({ mill, provider, play }, load) {
      const send = provider.service()
      const welcome = loadCode(['src/jobs/define/kind.ts', 'welcome-email']).get('welcome')
      const code = load({
        worker: defineHandlers(),
        welcome,
        sendMail: (to: string, options: { idempotencyKey?: string }) =>
          send(to, options.idempotencyKey),
      })
      await play({
        handlers: code.handlers(),
        start: (userId) => mill.enqueue(welcome, { userId }),
      })
      assertOnceEach(send.applied)
    },
  },
  {
    title: 'messages take effect once and in order, with the outbox that defineOutbox shows',
    at: ['src/worker/api.ts', '.deliver('],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http()
      const webhooks = loadCode(['src/outbox/outbox.ts']).get<OutboxDefinition>('webhooks')
      const code = load({ worker: defineHandlers(), webhooks, fetch, url: '/hook' })
      const send = (orderId: string, round = 0) =>
        mill.send(webhooks, { orderId, status: `${round}` })
      await play({ handlers: code.handlers(), start: send, repeat: send })
      for (const orderId of SUBJECTS) {
        const bodies = post.applied.filter((body) => body.includes(orderId))
        expect(bodies.map((body) => JSON.parse(body).status).join('')).toBe('01234')
      }
    },
  },
  {
    title: 'each user gets each mail once',
    at: ['examples/saas/src/handlers.ts'],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http()
      const options = loadCode(['examples/saas/src/options.ts']).get<object>(
        '{ jobOptions, workflowOptions }',
      )
      const jobs = loadCode(['examples/saas/src/jobs.ts'], { ...options })
      const mail = loadCode(['examples/saas/src/mail.ts'], {
        ...SAAS_DATABASE,
        fetch,
        process: { env: { MAIL_URL: '/send' } },
      })
      const kinds = jobs.get<object>('{ digest, importCsv, receipt, reminders, upgrade, welcome }')
      const enqueue = (kind: string, id: string) =>
        mill.enqueue(jobs.get(kind), {
          id,
          cents: 900,
          userId: `00000000-0000-4000-8000-0000000000${id.slice(1)}`,
        })
      await play({
        handlers: load({ ...SAAS_DATABASE, ...kinds, sendMail: mail.get('sendMail') }).handlers(),
        start: (id) =>
          Promise.all(
            ['welcome', 'receipt', 'digest', 'reminders'].map((kind) => enqueue(kind, id)),
          ),
        repeat: (id) => enqueue('reminders', id),
      })
      for (const subject of ['Welcome', 'We received', 'You have', 'Day 3', 'Day 6']) {
        const mails = post.applied.filter((body) => body.includes(subject))
        assertOnceEach(mails.map((body) => JSON.parse(body).to))
      }
    },
  },
  {
    title: 'each report is published once, and a rejected request is not repeated',
    at: ['examples/ai-report/report.ts'],
    async run({ mill, provider, play }, load) {
      const { fetch } = provider.http()
      const published: string[] = []
      let rejections = 0
      async function* stream(topic: string) {
        if (topic === 'too long') rejections += 1
        const response =
          topic === 'too long' ? new Response(null, { status: 400 }) : await fetch(topic)
        if (!response.ok) yield { type: 'error', error: toApiError(response) }
      }
      const code = load({
        model: null,
        APICallError,
        streamText: ({ messages: [{ content }] }: { messages: [{ content: string }] }) => ({
          stream: stream(content),
          responseMessages: [{ role: 'assistant', content }],
        }),
        writeFile: (_path: string, text: string) => void published.push(text),
      })
      const report = code.get<Workflow>('report')
      async function start(content: string): Promise<void> {
        const { id } = await mill.enqueue(report, { messages: [{ role: 'user', content }] })
        await mill.signal(report, id, 'approved', undefined)
      }
      await start('too long')
      await play({ handlers: code.handlers(), start, dead: 1 })
      assertOnceEach(published)
      expect(rejections).toBe(1)
    },
  },
  chatScenario(429),
  chatScenario(503),
]

const WITHOUT_A_SERVICE = [
  'examples/getting-started.ts',
  'examples/hello.ts',
  'examples/history-and-retention.ts',
  'examples/monorepo/worker/main.ts',
  'examples/nestjs/src/mail.service.ts',
  'examples/nextjs/worker.ts',
  'examples/servers/signup.ts',
  'examples/tracing.ts',
]

/** The two Drizzle queries of the handlers that send mail. */
const SAAS_DATABASE = {
  users: {},
  contacts: {},
  eq: (_column: unknown, value: string) => value,
  db: {
    $count: () => 2,
    select: () => ({ from: () => ({ where: (id: string) => [{ email: `s${id.slice(-2)}` }] }) }),
  },
}

test.each(SCENARIOS)('$at.0: $title', async (scenario) => {
  await expect(runOutageScenario(scenario)).resolves.toBeUndefined()
})

test('each example with a handler has a scenario, or calls no service', () => {
  const untested = filesIn('examples')
    .filter((path) => !path.endsWith('.test.ts') && !SCENARIOS.some(({ at }) => at[0] === path))
    .filter((path) =>
      sourcesIn(path).some(({ code }) => /[.@](?:handle|handleMany|deliver)\(/i.test(code)),
    )
  expect(untested.toSorted()).toEqual(WITHOUT_A_SERVICE)
})

function chatScenario(status: number): OutageScenario {
  return {
    title: `answers fail during an hour of status ${status}, and each chat gets one afterwards`,
    at: ['examples/chat/answer.ts'],
    async run({ mill, provider, play }, load) {
      const { fetch } = provider.http(status)
      const answered: string[] = []
      async function* stream(chat: string, onError: (event: object) => void) {
        const response = await fetch(chat)
        if (response.ok) answered.push(chat)
        else onError({ error: toApiError(response) })
        yield { type: response.ok ? 'finish-step' : 'error' }
      }
      const code = load({
        APICallError,
        convertToModelMessages: (messages: unknown) => messages,
        toUIMessageStream: (reply: { stream: unknown }) => reply.stream,
        streamText: ({ messages, onError }: { messages: [string]; onError(): void }) => ({
          stream: stream(messages[0], onError),
          toolCalls: [],
        }),
      })
      const ask = (chat: string, options = {}) =>
        mill.enqueue(code.get('answer'), { chat, messages: [chat] }, options)
      await play({
        handlers: [code.get<Handlers<string>>('createHandlers({})')],
        start: (chat) => ask(chat).then(() => ask(chat)),
        // After the outage, the simulated clock moves in steps that exceed the kind's expiry.
        repeat: async (chat, round) => round === LAST_ROUND && ask(chat, { expires: '1d' }),
        dead: SUBJECTS.length,
      })
      assertOnceEach(answered)
    },
  }
}

function toApiError({ status, headers }: Response): Error {
  return Object.assign(new Error(`status ${status}`), {
    statusCode: status,
    responseHeaders: Object.fromEntries(headers),
    isRetryable: status !== 400,
  })
}
