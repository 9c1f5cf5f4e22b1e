import { defineHandlers, GiveUp } from 'millrace'
import type { Handlers, Mill } from 'millrace'
import { expect } from 'vitest'
import { collect } from '../../support/collect.ts'
import { loadCode } from '../crashes/load.ts'
import type { LoadedCode } from '../crashes/load.ts'
import { fakeConsole } from '../crashes/scenario.ts'
import type { Workflow } from '../crashes/scenario.ts'
import { mailerOf } from '../mailer.ts'
import { APPROVE, CREATE_REVIEWS } from '../reviews.ts'
import { FIRST_WORKFLOW } from './first-workflow.ts'
import { withOptions } from './provider.ts'
import { assertAtLeastOnceEach, assertOnceEach, LAST_ROUND, SUBJECTS } from './scenario.ts'
import type { OutageScenario, Traffic } from './scenario.ts'

const RECIPES = 'docs/guide/workflow-recipes.md'
const SIGNALS = 'docs/guide/signals-and-children.md'

export const WORKFLOW_SCENARIOS: readonly OutageScenario[] = [
  {
    title: 'each order is charged and shipped once',
    at: ['README.md', '.handle(checkout'],
    async run({ mill, provider, play }, load) {
      const [charge, ship] = [provider.service(), provider.service()]
      const code = load()
      const handlersOf = code.get<(shop: object) => Handlers<string>>('checkoutHandlers')
      await play({
        handlers: [handlersOf({ charge: withOptions(charge), ship: withOptions(ship) })],
        start: (order) => mill.enqueue(code.get('checkout'), { order }),
      })
      assertOnceEach(charge.applied)
      assertOnceEach(ship.applied)
    },
  },
  {
    title: 'a loop reserves each item once',
    at: ['docs/guide/workflows.md', 'reserve(item'],
    async run({ mill, provider, play }, load) {
      const reserve = provider.service<{ id: string }>()
      await play(orderTraffic(mill, (id) => load({ reserve, items: [{ id }] })))
      assertOnceEach(reserve.applied.map(({ id }) => id))
    },
  },
  {
    title: 'each refused shipment is refunded once',
    at: ['docs/guide/workflows.md', 'not shipped, refunded'],
    async run({ mill, provider, play }, load) {
      const services = {
        ship: () => Promise.reject(new GiveUp('out of stock')),
        cancelShipment: provider.service(),
        refund: provider.service(),
      }
      const traffic = orderTraffic(mill, (orderId) => load({ ...services, orderId }))
      await play({ ...traffic, dead: SUBJECTS.length })
      assertOnceEach(services.cancelShipment.applied)
      assertOnceEach(services.refund.applied)
    },
  },
  {
    title: 'each label is sent once, to the address that a step has returned',
    at: ['docs/guide/workflows.md', 'sendLabel(address'],
    async run({ mill, provider, play }, load) {
      const find = provider.service((orderId: string) => orderId)
      const findAddress = (orderId: string, signal: AbortSignal) => find(orderId, undefined, signal)
      const sendLabel = provider.service()
      await play(orderTraffic(mill, (orderId) => load({ orderId, findAddress, sendLabel })))
      assertOnceEach(sendLabel.applied)
    },
  },
  {
    title: 'an SDK that returns its errors sends each mail once',
    at: ['docs/guide/workflows.md', 'mailer.send('],
    async run({ mill, provider, play }, load) {
      const mail = provider.service()
      await play(orderTraffic(mill, (orderId) => load({ orderId, mailer: mailerOf(mail) })))
      assertOnceEach(mail.applied)
    },
  },
  pickupScenario('alertSupport(parcel'),
  pickupScenario('remind(parcel'),
  {
    title: 'each document is either published or archived, once',
    at: [SIGNALS, '.handle(review'],
    async run({ mill, sql, track, provider, play }, load) {
      await sql.query(CREATE_REVIEWS)
      const publish = provider.service<{ document: string }>()
      const archive = provider.service()
      const code = load({ publish, archive, askReviewer: provider.service() })
      const review = code.get<Workflow>('review')
      const ids = new Map<string, string>()
      await play({
        handlers: code.handlers(),
        start: async (document) =>
          ids.set(document, (await mill.enqueue(review, { document, round: 1 })).id),
        async repeat(document, round) {
          if (document !== SUBJECTS[round]) return
          await track(sql.query(APPROVE, [ids.get(document)]))
          await mill.signal(review, ids.get(document) ?? '', 'decided', undefined)
        },
      })
      expect(publish.applied).toHaveLength(LAST_ROUND)
      assertOnceEach([...archive.applied, ...publish.applied.map(({ document }) => document)])
    },
  },
  {
    title: 'each loop outlasts the outage, and polls until it is cancelled',
    at: [SIGNALS, '.handle(watchFeed'],
    async run({ mill, provider, play }, load) {
      const poll = provider.service<string>()
      const polled = new Set<string>()
      const code = load({
        mill,
        async pollFeed(feed: string, key: string, signal: AbortSignal): Promise<void> {
          if (polled.has(feed)) return void (await code.get<Traffic['start']>('unsubscribe')(feed))
          await poll(feed, key, signal)
          polled.add(feed)
        },
      })
      await play({ handlers: code.handlers(), start: code.get<Traffic['start']>('subscribe') })
      assertOnceEach(poll.applied)
    },
  },
  {
    title: 'each message of a chat is answered once, in order',
    at: [SIGNALS, '.handle(chat'],
    async run({ mill, provider, play }, load) {
      const answer = provider.service<{ room: string; text: string }>()
      const sql = { begin: (work: () => unknown) => work() }
      const code = load({ answer, close: provider.service(), sql, mill: { in: () => mill } })
      const post = code.get<(room: string, text: string) => Promise<void>>('post')
      await play({
        handlers: code.handlers(),
        start: (room) => post(room, '0'),
        repeat: (room, round) => post(room, String(round)),
      })
      const sent = Array.from({ length: LAST_ROUND + 1 }, (_, round) => String(round))
      for (const subject of SUBJECTS) {
        const answered = answer.applied.filter(({ room }) => room === subject)
        expect(answered.map(({ text }) => text)).toEqual(sent)
      }
    },
  },
  {
    title: 'the saga refunds cancelled orders, and charges and ships the others once',
    at: [RECIPES, '// order.ts'],
    async run({ mill, provider, play }, load) {
      const [charge, ship, refund] = [
        provider.service<string>(),
        provider.service(),
        provider.service(),
      ]
      const cancelShipment = provider.service(() => 'cancelled')
      const code = load({ services: { charge, ship, refund, cancelShipment } })
      const cancelled = SUBJECTS.slice(0, 10)
      const start = (orderId: string) => mill.enqueue(code.get('order'), { orderId })
      await play({
        handlers: code.handlers(),
        start,
        async repeat(orderId) {
          const { id } = await start(orderId)
          if (cancelled.includes(orderId)) await mill.jobs.cancel(id)
        },
      })
      expect(new Set(refund.applied)).toEqual(new Set(cancelled))
      assertOnceEach([...cancelled, ...ship.applied])
      assertOnceEach([...cancelled, ...charge.applied.filter((id) => !cancelled.includes(id))])
    },
  },
  {
    title: 'each subscription is paid once, also after a decline, and none is locked',
    at: [RECIPES, '.handle(subscription'],
    async run({ mill, clock, provider, play }, load) {
      // The provider stores each response under its key. It declines the first charge of every other card.
      const declining = new Set(SUBJECTS.filter((_id, index) => index % 2 === 0))
      const paid: string[] = []
      const charge = provider.service((id: string) => {
        if (declining.delete(id)) return 'declined'
        paid.push(id)
        return 'paid'
      })
      const output = fakeConsole()
      const code = load({
        console: output,
        charge: (id: string, _month: number, key: string) => charge(id, key),
      })
      const subscriptions = createWorkflows(mill, code.get('subscription'))
      const since = new Date(clock.now()).toISOString()
      const start = (id: string) => subscriptions.start(id, { subscriptionId: id, since, month: 0 })
      await play({
        handlers: code.handlers(),
        start,
        repeat: (id, round) =>
          round < LAST_ROUND ? start(id) : subscriptions.signal(id, 'cancel'),
      })
      assertOnceEach(paid)
      expect(declining.size).toBe(0)
      assertOnceEach(output.lines.map((line) => line.replace(', month 0: paid', '')))
    },
  },
  {
    title: 'each scan stores all its pages in order',
    at: [RECIPES, '.handle(scan'],
    async run({ mill, provider, play }, load) {
      const read = provider.service((page: string) => page)
      const store = provider.service<string>()
      const code = load({
        readPage: (file: string, page: number, signal: AbortSignal) =>
          read(`${file}:${page} `, undefined, signal),
        upload: async (path: string, parts: AsyncIterable<string>, signal: AbortSignal) =>
          store((await collect(parts)).join(''), path, signal),
      })
      await play({
        handlers: code.handlers(),
        start: (file) => mill.enqueue(code.get('scan'), { tenant: file, file, pages: 2 }),
      })
      expect(store.applied.toSorted()).toEqual(
        SUBJECTS.map((file) => `${file}:1 ${file}:2 `).toSorted(),
      )
    },
  },
  {
    title: 'each agent refunds once',
    at: [RECIPES, '.handle(agent'],
    async run({ mill, provider, play }, load) {
      const model = provider.service((messages: string[]) =>
        messages.length === 1 ? { tool: 'refund' } : { text: 'done' },
      )
      const callTool = provider.service(() => 'refunded')
      const code = load({
        console: fakeConsole(),
        callTool,
        callModel: (messages: string[]) => model(messages),
      })
      const agents = createWorkflows(mill, code.get('agent'))
      await play({
        handlers: code.handlers(),
        start: (prompt) => agents.start(prompt, { prompt }),
        repeat: (prompt) => agents.signal(prompt, 'decision:1', { isApproved: true }),
      })
      assertAtLeastOnceEach(model.applied.map(([prompt]) => prompt))
      expect(callTool.applied).toEqual(SUBJECTS.map(() => 'refund'))
    },
  },
]

function pickupScenario(text: string): OutageScenario {
  return {
    title: `the pickup with ${text}) sends each receipt once`,
    at: [SIGNALS, text],
    async run({ mill, provider, play }, load) {
      const sendReceipt = provider.service<{ parcel: string }>()
      const code = load({ sendReceipt, announce: provider.service() })
      const pickups = createWorkflows(mill, code.get('pickup'))
      const start = (parcel: string) => pickups.start(parcel, { parcel })
      await play({
        handlers: code.handlers(),
        start,
        async repeat(parcel) {
          // After a pickup has ended, its scope allows another.
          if (provider.isDown) await start(parcel)
          await pickups.signal(parcel, 'collected', { by: 'ada' })
        },
      })
      assertOnceEach(sendReceipt.applied.map(({ parcel }) => parcel))
    },
  }
}

/** Runs a snippet that assumes `run` as the handler of its page's kind `order`. */
function orderTraffic(mill: Mill, loadFor: (orderId: string) => LoadedCode): Traffic {
  const order = loadCode(FIRST_WORKFLOW.at).get('order')
  const snippets = new Map<unknown, LoadedCode>(SUBJECTS.map((id) => [id, loadFor(id)]))
  const start = (orderId: string) => mill.enqueue(order, { orderId })
  const handlers = defineHandlers().handle(order, (_input, run) =>
    snippets.get(run.dedupKey)?.execute(run),
  )
  return { handlers: [handlers], start, repeat: start }
}

/** Addresses workflows by subject. A repeated signal is a duplicate, because its name is its id. */
function createWorkflows(mill: Mill, kind: Workflow) {
  const ids = new Map<string, string>()
  return {
    start: async (subject: string, input: object) =>
      ids.set(subject, (await mill.enqueue(kind, input)).id),
    signal: (subject: string, name: string, data?: unknown) =>
      mill.signal(kind, ids.get(subject) ?? '', name, data, { id: name }),
  }
}
