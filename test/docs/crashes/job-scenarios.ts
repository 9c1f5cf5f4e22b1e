import type { OutboxDefinition } from 'millrace'
import { crashPoint } from 'millrace/testing'
import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import { loadCode } from './load.ts'
import {
  abortable,
  assertAtLeastOnce,
  fakeConsole,
  fakePartner,
  finish,
  outputOf,
} from './scenario.ts'
import type { Scenario } from './scenario.ts'
import { TRANSACTION_SCENARIOS } from './transaction-scenarios.ts'

interface CallOptions {
  readonly idempotencyKey?: string
  readonly signal?: AbortSignal
}

export const JOB_SCENARIOS: readonly Scenario[] = [
  ...TRANSACTION_SCENARIOS,
  {
    title: 'the welcome is the result',
    at: ['README.md', '.handle(welcome'],
    async run(mill, load) {
      const code = load()
      const { id } = await mill.enqueue(code.get('welcome'), { email: 'ada' })
      await finish(mill, code.handlers())
      expect(await mill.jobs.get(id)).toMatchObject({ result: 'Welcome, ada' })
    },
  },
  {
    title: 'the greeting is the result',
    at: ['docs/guide/getting-started.md', '.handle(greet'],
    async run(mill, load) {
      const code = load()
      const { id } = await mill.enqueue(code.get('greet'), { name: 'Ada' })
      await finish(mill, code.handlers())
      expect(await mill.jobs.get(id)).toMatchObject({ result: 'Hello, Ada!' })
    },
  },
  {
    title: 'the worker sends at least once',
    at: ['docs/guide/getting-started.md', '// worker.ts'],
    abort: 'after-grace',
    async run(mill, load) {
      const output = fakeConsole()
      const sendWelcome = loadCode(['docs/guide/getting-started.md', '// jobs.ts']).get(
        'sendWelcome',
      )
      const code = load({ console: output, sendWelcome })
      await mill.enqueue(sendWelcome, { email: 'ada' })
      await finish(mill, code.handlers())
      expect(output.lines.at(-1)).toContain('mail to ada')
    },
  },
  {
    title: 'a rejected document is indexed later',
    at: ['docs/guide/batches.md', '.handleMany('],
    async run(mill, load) {
      const add = fakeService('add')
      const busy = new Set(['b'])
      async function indexOne(id: string) {
        if (busy.delete(id)) return { error: 'busy' }
        await add(id)
        return {}
      }
      const bulk = (ids: string[], { signal }: CallOptions) =>
        abortable(signal, () => Promise.all(ids.map(indexOne)))
      const code = load({ search: { bulk } })
      await mill.enqueue(code.get('index'), { documentId: 'a' })
      await mill.enqueue(code.get('index'), { documentId: 'b' })
      await finish(mill, code.handlers())
      expect(new Set(add.applied)).toEqual(new Set(['a', 'b']))
    },
  },
  {
    title: 'each page is rendered at least once',
    at: ['docs/guide/looking-inside.md', '.handle(report'],
    async run(mill, load) {
      const render = fakeService('render')
      const code = load({
        renderPage: (page: number, signal: AbortSignal) => abortable(signal, () => render(page)),
      })
      await mill.enqueue(code.get('report'), { pages: 2 })
      await finish(mill, code.handlers())
      assertAtLeastOnce(render.applied, [1, 2])
    },
  },
  {
    title: 'each guest is invited once',
    at: ['docs/guide/workers.md', '.handle(invite'],
    async run(mill, load) {
      const send = fakeService('send')
      const code = load({
        sendMail: (to: string, { signal, idempotencyKey }: CallOptions) =>
          abortable(signal, () => send(to, idempotencyKey)),
      })
      await mill.enqueue(code.get('invite'), { guests: ['ada', 'bob'] })
      await finish(mill, code.handlers())
      expect(send.applied).toEqual(['ada', 'bob'])
    },
  },
  {
    title: 'the count of the thread is the result',
    at: ['docs/guide/workers.md', '.handle(primes'],
    async run(mill, load) {
      const count = fakeService('count', () => 4)
      const run = (input: unknown, { signal }: CallOptions) => abortable(signal, () => count(input))
      const code = load({ pool: { run } })
      const { id } = await mill.enqueue(code.get('primes'), { below: 10 })
      await finish(mill, code.handlers())
      expect(await mill.jobs.get(id)).toMatchObject({ result: 4 })
    },
  },
  {
    title: 'the hook stores the status at least once',
    at: ['docs/guide/retries-and-giving-up.md', '.handle(markFailed'],
    async run(mill, load) {
      const store = fakeService('store')
      const code = load({
        setStatus: (video: string, status: string) => store(`${video} ${status}`),
      })
      const { id } = await mill.enqueue(code.get('transcode'), { video: 'cat' })
      await mill.jobs.cancel(id)
      await finish(mill, code.handlers())
      assertAtLeastOnce(store.applied, ['cat cancelled'])
    },
  },
  {
    title: 'a reader keeps each token once',
    at: ['docs/guide/live-output.md', '.handle(report'],
    async run(mill, load) {
      const code = load()
      const { id } = await mill.enqueue(code.get('report'), { owner: 'ada' })
      await finish(mill, code.handlers())
      expect(await outputOf(mill, id)).toEqual(['Hello', ', ', 'Ada'])
    },
  },
  {
    title: 'a reader keeps the text of the child once',
    at: ['docs/guide/live-output.md', '.handle(ask'],
    async run(mill, load) {
      const code = load()
      const { id } = await mill.enqueue(code.get('article'), 'mills')
      await finish(mill, code.handlers())
      expect(await outputOf(mill, id)).toEqual(['All about mills'])
    },
  },
  {
    title: 'the line is logged at least once',
    at: ['docs/guide/looking-inside.md', 'run.log('],
    async run(mill, load) {
      const code = load({ renderPage: () => Promise.resolve() })
      const { id } = await mill.enqueue(code.get('report'), { pages: 1 })
      await finish(mill, code.handlers())
      const lines: string[] = []
      for await (const { text } of mill.jobs.log(id)) lines.push(text)
      assertAtLeastOnce(lines, ['rendering page 1'])
    },
  },
  {
    title: 'messages take effect once, in order',
    at: ['docs/guide/outbox-to-http.md', '.deliver(webhooks'],
    abort: 'after-grace',
    async run(mill, load) {
      const { post, fetch } = fakePartner(503)
      const code = load({ fetch })
      const messages = ['placed', 'paid'].map((status) => ({ order: 7, status }))
      for (const message of messages)
        await mill.send(code.get<OutboxDefinition>('webhooks'), message)
      await finish(mill, code.handlers())
      expect(post.applied).toEqual(messages.map((message) => JSON.stringify(message)))
    },
  },
  {
    title: 'polling ends with the URL',
    at: ['docs/guide/pause-and-carry.md', '.handle(awaitExport'],
    async run(mill, load) {
      let polls = 0
      const status = fakeService('status', () => ({ url: ++polls > 1 ? '/a.csv' : null }))
      const code = load({ exporter: { status } })
      const { id } = await mill.enqueue(code.get('awaitExport'), { exportId: 'a' })
      await finish(mill, code.handlers())
      expect(await mill.jobs.get(id)).toMatchObject({ result: { url: '/a.csv' } })
    },
  },
  {
    title: 'each row is copied at least once',
    at: ['docs/guide/pause-and-carry.md', '.handle(copyRows'],
    async run(mill, load) {
      const copied: number[] = []
      async function copyRow({ id }: { id: number }) {
        copied.push(id)
        // The recipe saves a checkpoint after row 1 000.
        if (id >= 1_000) await crashPoint('after the copy')
      }
      const ids = Array.from({ length: 1_002 }, (_, index) => index + 1)
      const code = load({
        copyRow,
        rowsAfter: (last: number) => ids.slice(last).map((id) => ({ id })),
      })
      await mill.enqueue(code.get('copyRows'), { total: ids.length })
      await finish(mill, code.handlers())
      assertAtLeastOnce(copied, ids)
    },
  },
  {
    title: 'each row gets one job',
    at: ['docs/guide/pause-and-carry.md', '.handle(notifyAll'],
    async run(mill, load) {
      const rows = [{ id: 1 }, { id: 2 }]
      async function* rowsAfter(last: number) {
        for (const row of rows.slice(last)) {
          await crashPoint('reading a row')
          yield row
        }
      }
      const code = load({ rowsAfter })
      await mill.enqueue(code.get('notifyAll'), undefined)
      await mill.drain(code.handlers(), { for: '1h' })
      expect(await mill.enqueued(code.get('notify'))).toEqual(rows)
    },
  },
  {
    title: 'a busy page is fetched, and a missing one is dead',
    at: ['docs/guide/retries-and-giving-up.md', '.handle(fetchPage'],
    async run(mill, load) {
      let requests = 0
      const request = fakeService('request', () => (++requests > 1 ? 200 : 503))
      const fetch = (url: string, { signal }: CallOptions) =>
        abortable(
          signal,
          async () => new Response(null, { status: url === '/gone' ? 410 : await request(url) }),
        )
      const code = load({ fetch })
      const busy = await mill.enqueue(code.get('fetchPage'), { url: '/busy' })
      const gone = await mill.enqueue(code.get('fetchPage'), { url: '/gone' })
      await mill.drain(code.handlers(), { for: '1h' })
      expect(await mill.jobs.get(busy.id)).toMatchObject({ state: 'completed' })
      expect(await mill.jobs.get(gone.id)).toMatchObject({ state: 'dead' })
    },
  },
  {
    title: 'the label is printed once after an outage',
    at: ['docs/guide/retries-and-giving-up.md', '.handle(printLabel'],
    async run(mill, load) {
      const { post, fetch } = fakePartner(503, 503, 503, 503, 503)
      const code = load({ fetch })
      await mill.enqueue(code.get('printLabel'), { parcel: 'A' })
      await finish(mill, code.handlers())
      expect(post.applied).toEqual(['A'])
    },
  },
  {
    title: 'the bank charges once',
    at: ['docs/guide/retries-and-giving-up.md', 'bank.charge('],
    async run(mill, load) {
      const debit = fakeService('debit')
      const charge = ({ cents, idempotencyKey, signal }: CallOptions & { cents: number }) =>
        abortable(signal, () => debit(cents, idempotencyKey))
      const code = load({ bank: { charge } })
      await mill.enqueue(code.get('charge'), { invoice: 'A', cents: 500 })
      await finish(mill, code.handlers())
      expect(debit.applied).toEqual([500])
    },
  },
  {
    title: 'a limited request takes effect once',
    at: ['docs/guide/tenants-and-limits.md', '.handle(sync'],
    async run(mill, load) {
      const { post, fetch } = fakePartner(429, 500)
      const code = load({ fetch, url: '/sync' })
      const input = { tenant: 'acme', page: 1 }
      await mill.enqueue(code.get('sync'), input)
      await finish(mill, code.handlers())
      expect(post.applied).toEqual([JSON.stringify(input)])
    },
  },
  {
    title: 'the traced mail is sent at least once',
    at: ['examples/tracing.ts'],
    async run(mill, load) {
      const sendMail = fakeService('sendMail')
      const code = load({ sendMail })
      await mill.enqueue(code.get('welcome'), { email: 'ada' })
      await finish(mill, code.handlers())
      assertAtLeastOnce(sendMail.applied, ['ada'])
    },
  },
  {
    title: 'a version of a contact is stored once',
    at: ['docs/guide/dedup-and-merging.md', '.handle(pushContact'],
    async run(mill, load) {
      const put = fakeService('put')
      const code = load({
        readContact: () => ({ version: 1 }),
        putContact: (contact: object, { idempotencyKey, signal }: CallOptions) =>
          abortable(signal, () => put(contact, idempotencyKey)),
      })
      await mill.enqueue(code.get('pushContact'), { id: 'ada' })
      await finish(mill, code.handlers())
      expect(put.applied).toEqual([{ version: 1 }])
    },
  },
  {
    title: 'the nightly report is written once',
    at: ['docs/guide/locks-and-fencing.md', '.handle(report'],
    async run(mill, load) {
      const write = fakeService('write')
      const code = load({
        mill,
        hasReport: (day: string) => write.applied.includes(day),
        writeReport: (day: string, { signal }: CallOptions) => abortable(signal, () => write(day)),
      })
      await mill.enqueue(code.get('report'), { day: 'Monday' })
      await finish(mill, code.handlers())
      expect(write.applied).toEqual(['Monday'])
    },
  },
  {
    title: 'the mail is sent once',
    at: ['docs/guide/workers.md', '.handle(welcome'],
    abort: 'after-grace',
    async run(mill, load) {
      const send = fakeService('send')
      const code = load({
        sendMail: (to: string, { signal, idempotencyKey }: CallOptions) =>
          abortable(signal, () => send(to, idempotencyKey)),
      })
      await mill.enqueue(code.get('welcome'), { to: 'ada' })
      await finish(mill, code.handlers())
      expect(send.applied).toEqual(['ada'])
    },
  },
]
