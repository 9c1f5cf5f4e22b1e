import type { OutboxDefinition } from 'millrace'
import { expect } from 'vitest'
import { loadCode } from '../crashes/load.ts'
import { withOptions } from './provider.ts'
import type { ProviderError } from './provider.ts'
import { assertAtLeastOnceEach, assertOnceEach, LAST_ROUND, SUBJECTS } from './scenario.ts'
import type { OutageScenario } from './scenario.ts'

const RETRIES = 'docs/guide/retries-and-giving-up.md'

export const JOB_SCENARIOS: readonly OutageScenario[] = [
  {
    title: 'each mail is sent once',
    at: ['docs/guide/getting-started.md', '// worker.ts'],
    async run({ mill, provider, play }, load) {
      const send = provider.service()
      const sendWelcome = loadCode(['docs/guide/getting-started.md', '// jobs.ts']).get(
        'sendWelcome',
      )
      const code = load({ sendWelcome, sendMail: withOptions(send) })
      await play({
        handlers: code.handlers(),
        start: (email) => mill.enqueue(sendWelcome, { email }),
      })
      assertOnceEach(send.applied)
    },
  },
  {
    title: 'each mail is sent once',
    at: ['docs/guide/workers.md', '.handle(welcome'],
    async run({ mill, provider, play }, load) {
      const send = provider.service()
      const code = load({ sendMail: withOptions(send) })
      await play({
        handlers: code.handlers(),
        start: (to) => mill.enqueue(code.get('welcome'), { to }),
      })
      assertOnceEach(send.applied)
    },
  },
  {
    title: 'each label is printed once, with the default retries',
    at: [RETRIES, '.handle(printLabel'],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http()
      const code = load({ fetch })
      await play({
        handlers: code.handlers(),
        start: (parcel) => mill.enqueue(code.get('printLabel'), { parcel }),
      })
      assertOnceEach(post.applied)
    },
  },
  {
    title: 'each guest is invited once',
    at: ['docs/guide/workers.md', '.handle(invite'],
    async run({ mill, provider, play }, load) {
      const send = provider.service()
      const code = load({ sendMail: withOptions(send) })
      await play({
        handlers: code.handlers(),
        start: (guest) => mill.enqueue(code.get('invite'), { guests: [guest] }),
      })
      assertOnceEach(send.applied)
    },
  },
  {
    title: 'each tenant receives its webhook once',
    at: ['docs/guide/multi-tenant-applications.md', '.deliver(webhooks'],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http()
      const definitions = loadCode(['docs/guide/multi-tenant-applications.md', '// jobs.ts'])
      const webhooks = definitions.get<OutboxDefinition>('webhooks')
      const db = { tenant: { findUniqueOrThrow: () => ({ webhookUrl: '/hook' }) } }
      await play({
        handlers: load({ fetch, webhooks, forTenant: () => db }).handlers(),
        start: (tenant) => mill.send(webhooks, { tenant, invoice: 'a' }),
      })
      assertOnceEach(post.applied.map((body) => JSON.parse(body).tenant))
    },
  },
  {
    title: 'each document is indexed, and the batches stay large',
    at: ['docs/guide/batches.md', '.handleMany('],
    async run({ mill, provider, play }, load) {
      const add = provider.service((ids: string[]) => ids.map(() => ({})))
      const bulk = (ids: string[]) =>
        add(ids).catch((error: ProviderError) =>
          error.status === 503 ? 'unavailable' : Promise.reject(error),
        )
      const code = load({ search: { bulk } })
      await play({
        handlers: code.handlers(),
        start: (documentId) => mill.enqueue(code.get('index'), { documentId }),
      })
      assertAtLeastOnceEach(add.applied.flat())
      expect(add.applied.length).toBeLessThan(SUBJECTS.length / 2)
    },
  },
  {
    title: 'the updates of each order take effect once, in order',
    at: ['docs/guide/outbox-to-http.md', '.deliver(webhooks'],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http()
      const code = load({ fetch })
      const start = (order: string, status = 0) =>
        mill.send(code.get<OutboxDefinition>('webhooks'), { order, status })
      await play({ handlers: code.handlers(), start, repeat: start })
      for (const order of SUBJECTS)
        expect(post.applied.filter((body) => body.includes(order))).toEqual(
          Array.from({ length: LAST_ROUND + 1 }, (_, status) => JSON.stringify({ order, status })),
        )
    },
  },
  {
    title: 'polling continues until each export is ready',
    at: ['docs/guide/pause-and-carry.md', '.handle(awaitExport'],
    async run({ mill, provider, play }, load) {
      const ready = new Set<string>()
      const status = provider.service((id: string) => ({ url: ready.has(id) ? id : null }))
      const code = load({ exporter: { status } })
      const kind = code.get('awaitExport')
      await play({
        handlers: code.handlers(),
        start: (exportId) => mill.enqueue(kind, { exportId }),
        repeat: async (id, round) => round === LAST_ROUND && ready.add(id),
      })
      const urls: unknown[] = []
      for await (const job of mill.jobs.list({ kind }))
        if (job.state === 'completed') urls.push(Object(job.result).url)
      assertOnceEach(urls)
    },
  },
  {
    title: 'each row is copied',
    at: ['docs/guide/pause-and-carry.md', '.handle(copyRows'],
    async run({ mill, provider, play }, load) {
      const copyRow = provider.service()
      const rows = [{ id: 1 }, { id: 2 }]
      const code = load({
        copyRow: withOptions(copyRow),
        rowsAfter: (last: number) => rows.slice(last),
      })
      await play({
        handlers: code.handlers(),
        start: () => mill.enqueue(code.get('copyRows'), { total: rows.length }),
        maxRunMs: 3_700_000,
      })
      for (const row of rows)
        expect(copyRow.applied.filter((copy) => copy === row).length).toBeGreaterThanOrEqual(
          SUBJECTS.length,
        )
    },
  },
  {
    title: 'the bank charges each invoice once',
    at: [RETRIES, 'bank.charge('],
    async run({ mill, provider, play }, load) {
      const debit = provider.service<number>()
      const charge = (payment: { cents: number; idempotencyKey?: string }) =>
        debit(payment.cents, payment.idempotencyKey)
      const code = load({ bank: { charge } })
      await play({
        handlers: code.handlers(),
        start: (invoice) =>
          mill.enqueue(code.get('charge'), { invoice, cents: SUBJECTS.indexOf(invoice) }),
      })
      assertOnceEach(debit.applied.map((cents) => SUBJECTS[cents]))
    },
  },
  {
    title: 'each page is fetched',
    at: [RETRIES, '.handle(fetchPage'],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http()
      const code = load({ fetch })
      await play({
        handlers: code.handlers(),
        start: (url) => mill.enqueue(code.get('fetchPage'), { url }),
      })
      assertAtLeastOnceEach(post.applied)
    },
  },
  {
    title: 'the hook stores each status',
    at: [RETRIES, '.handle(markFailed'],
    async run({ mill, provider, play }, load) {
      const store = provider.service()
      const code = load({ setStatus: (video: string) => store(video) })
      await play({
        handlers: code.handlers(),
        start: async (video) =>
          mill.jobs.cancel((await mill.enqueue(code.get('transcode'), { video })).id),
      })
      assertAtLeastOnceEach(store.applied)
    },
  },
  {
    title: 'a hung request does not keep the lock from later reports',
    at: ['docs/guide/locks-and-fencing.md', '.handle(report'],
    async run({ mill, provider, play }, load) {
      const write = provider.service()
      const abortReasons: unknown[] = []
      const days = SUBJECTS.slice(0, 3)
      const code = load({
        mill,
        hasReport: (day: string) => write.applied.includes(day),
        writeReport: (day: string, { signal }: { signal: AbortSignal }) =>
          write(day, undefined, signal).finally(
            () => signal.aborted && abortReasons.push(signal.reason),
          ),
      })
      const enqueue = (day: string) =>
        mill.enqueue(code.get('report'), { day }, { delay: `${days.indexOf(day)}d` })
      await play({
        handlers: code.handlers(),
        start: async (day) => days.includes(day) && enqueue(day),
      })
      // A leap of the clock expires a forgotten lock, which a real client would keep renewing.
      expect(abortReasons).toMatchObject([{ name: 'RunTimeoutError' }, { name: 'RunTimeoutError' }])
      expect(write.applied).toHaveLength(days.length)
      expect(new Set(write.applied)).toEqual(new Set(days))
    },
  },
  {
    title: 'a contact that changes after a lost response ends with its newest version',
    at: ['docs/guide/dedup-and-merging.md', '.handle(pushContact'],
    async run({ mill, provider, play }, load) {
      const versions = new Map<string, number>()
      const copies = new Map<string, number>()
      const put = provider.service(
        (contact) => void copies.set(Object(contact).id, Object(contact).version),
      )
      const code = load({
        readContact: (id: string) => ({ id, version: versions.get(id) }),
        putContact: withOptions(put),
      })
      async function start(id: string, round = 0) {
        // An update after the outage would hide that the provider has ignored an earlier one.
        if (round === LAST_ROUND) return
        versions.set(id, round)
        await mill.enqueue(code.get('pushContact'), { id })
      }
      await play({ handlers: code.handlers(), start, repeat: start })
      expect(copies).toEqual(versions)
    },
  },
  syncScenario(429),
  syncScenario(503),
  translatedScenario('docs/guide/from-bullmq.md'),
  translatedScenario('docs/guide/from-pg-boss.md'),
  translatedScenario('docs/guide/from-dbos-and-inngest.md'),
  {
    title: 'each amount is booked once',
    at: ['docs/guide/from-graphile-worker.md', '.handle(book'],
    async run({ mill, provider, play }, load) {
      const addToLedger = provider.service<number>()
      const code = load({ addToLedger })
      await play({
        handlers: code.handlers(),
        start: (group) =>
          mill.enqueue(code.get('book'), { cents: SUBJECTS.indexOf(group) }, { group }),
      })
      assertOnceEach(addToLedger.applied.map((cents) => SUBJECTS[cents]))
    },
  },
]

function syncScenario(status: number): OutageScenario {
  return {
    title: `each request takes effect once after an hour of status ${status}`,
    at: ['docs/guide/tenants-and-limits.md', '.handle(sync'],
    async run({ mill, provider, play }, load) {
      const { post, fetch } = provider.http(status)
      const code = load({ fetch, url: '/sync' })
      await play({
        handlers: code.handlers(),
        start: (tenant) => mill.enqueue(code.get('sync'), { tenant, page: 1 }),
      })
      assertOnceEach(post.applied.map((body) => JSON.parse(body).tenant))
    },
  }
}

function translatedScenario(page: string): OutageScenario {
  return {
    title: 'each mail is sent once',
    at: [page, '.handle(welcome'],
    async run({ mill, provider, play }, load) {
      const sendWelcome = provider.service()
      const code = load({ sendWelcome })
      const kind = code.get('welcome')
      await play({
        handlers: code.handlers(),
        start: (email) => mill.enqueue(kind, { email }),
      })
      assertOnceEach(sendWelcome.applied)
    },
  }
}
