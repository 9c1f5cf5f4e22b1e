import { defineHandlers, defineJob, typed } from 'millrace'
import type { Handlers, Run } from 'millrace'
import { expect } from 'vitest'
import { collect } from '../../support/collect.ts'
import { fakeService } from '../../support/fake-service.ts'
import { mailerOf } from '../mailer.ts'
import { APPROVE, CREATE_REVIEWS } from '../reviews.ts'
import type { LoadedCode } from './load.ts'
import { abortable, assertAtLeastOnce, fakeConsole, finish, withSignals } from './scenario.ts'
import type { Scenario, Workflow } from './scenario.ts'

interface CallOptions {
  readonly idempotencyKey?: string
  readonly signal?: AbortSignal
}

const fragment = defineJob('fragment', {
  result: typed<unknown>(),
  steps: { retry: { failures: 2 } },
})

export const WORKFLOW_SCENARIOS: readonly Scenario[] = [
  {
    title: 'an order is charged and shipped once',
    at: ['README.md', '.handle(checkout'],
    async run(mill, load) {
      const { charge, payments } = fakePayments()
      const ship = fakeService('ship')
      const warehouse = {
        ship: (order: string, options: CallOptions) => ship(order, options.idempotencyKey),
      }
      const code = load()
      const handlersOf = code.get<(shop: object) => Handlers<string>>('checkoutHandlers')
      await mill.enqueue(code.get('checkout'), { order: 'A' })
      await finish(mill, [handlersOf({ ...payments, ...warehouse })])
      expect(charge.applied).toEqual(['A'])
      expect(ship.applied).toEqual(['A'])
    },
  },
  {
    title: 'each step of an order takes effect once',
    at: ['docs/guide/workflows.md', 'before the survey'],
    async run(mill, load) {
      const charge = fakeService('charge')
      const ship = fakeService('ship')
      const sendSurvey = fakeService('sendSurvey')
      const code = load(withSignals({ charge, ship, sendSurvey }))
      await mill.enqueue(code.get('order'), { orderId: 'A' })
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual(['A'])
      expect(ship.applied).toEqual(['A'])
      expect(sendSurvey.applied).toEqual(['A'])
    },
  },
  {
    title: 'steps in a loop reserve each item once',
    at: ['docs/guide/workflows.md', 'reserve(item'],
    async run(mill, load) {
      const reserve = fakeService('reserve')
      const items = [{ id: 'a' }, { id: 'b' }]
      const code = load({
        items,
        reserve: (item: object, key: string, signal: AbortSignal) =>
          abortable(signal, () => reserve(item, key)),
      })
      await mill.enqueue(fragment)
      await finish(mill, [asHandler(code)])
      expect(reserve.applied).toEqual(items)
    },
  },
  {
    title: 'the account is debited once, and gets one receipt',
    at: ['docs/guide/workflows.md', "run.transaction('book'"],
    async run(mill, load) {
      await mill.query('create table accounts (id text, balance int)')
      await mill.query('insert into accounts values ($1, 1000)', ['ada'])
      const code = load()
      await mill.enqueue(fragment)
      const send = fakeService('send')
      const receipts = defineHandlers().handle(code.get('receipt'), (to, run) => send(to, run.id))
      await finish(mill, [asHandler(code), receipts])
      expect(send.applied).toEqual(['ada'])
      const { rows } = await mill.query('select balance from accounts')
      expect(rows).toEqual([{ balance: 500 }])
    },
  },
  {
    title: 'a failed shipment is cancelled, and then refunded',
    at: ['docs/guide/workflows.md', 'not shipped, refunded'],
    async run(mill, load) {
      const undo = fakeService('undo')
      const code = load({
        orderId: 'A',
        ship: () => Promise.reject(new Error('out of stock')),
        cancelShipment: (_id: string, key: string) => undo('shipment', key),
        refund: (_id: string, key: string) => undo('charge', key),
      })
      const { id } = await mill.enqueue(fragment)
      await mill.drain(asHandler(code), { for: '1d' })
      expect(undo.applied).toEqual(['shipment', 'charge'])
      expect(await mill.jobs.get(id)).toMatchObject({
        state: 'dead',
        error: { message: 'not shipped, refunded' },
      })
    },
  },
  {
    title: 'a collected parcel gets one receipt',
    at: ['docs/guide/signals-and-children.md', 'alertSupport(parcel'],
    async run(mill, load) {
      const sendReceipt = fakeService('sendReceipt')
      const announce = fakeService('announce')
      const code = load(withSignals({ announce, sendReceipt }))
      const { id } = await mill.enqueue(code.get('pickup'), { parcel: 'P-7' })
      await mill.drain(code.handlers(), { for: '1d' })
      expect(announce.applied).toEqual(['P-7'])
      await mill.signal(code.get<Workflow>('pickup'), id, 'collected', { by: 'ada' })
      await finish(mill, code.handlers())
      expect(sendReceipt.applied).toEqual([{ parcel: 'P-7', by: 'ada' }])
    },
  },
  {
    title: 'an uncollected parcel causes one alert',
    at: ['docs/guide/signals-and-children.md', 'alertSupport(parcel'],
    async run(mill, load) {
      const alertSupport = fakeService('alertSupport')
      const code = load(withSignals({ announce: fakeService('announce'), alertSupport }))
      await mill.enqueue(code.get('pickup'), { parcel: 'P-7' })
      await finish(mill, code.handlers())
      expect(alertSupport.applied).toEqual(['P-7'])
    },
  },
  {
    title: 'a late collection gets one reminder',
    at: ['docs/guide/signals-and-children.md', 'remind(parcel'],
    async run(mill, load) {
      const remind = fakeService('remind')
      const sendReceipt = fakeService('sendReceipt')
      const code = load({ remind, sendReceipt })
      const { id } = await mill.enqueue(code.get('pickup'), { parcel: 'P-7' })
      await mill.drain(code.handlers(), { for: '4d' })
      await mill.signal(code.get<Workflow>('pickup'), id, 'collected', { by: 'ada' })
      await finish(mill, code.handlers())
      expect(remind.applied).toEqual(['P-7'])
      expect(sendReceipt.applied).toEqual([{ parcel: 'P-7', by: 'ada' }])
    },
  },
  {
    title: 'an approved document is published once, and an expired one is archived once',
    at: ['docs/guide/signals-and-children.md', '.handle(review'],
    async run(mill, load) {
      await mill.query(CREATE_REVIEWS)
      const publish = fakeService('publish')
      const archive = fakeService('archive')
      const code = load({ askReviewer: () => undefined, publish, archive })
      const { id } = await mill.enqueue(code.get('review'), { document: 'a.pdf', round: 1 })
      await mill.enqueue(code.get('review'), { document: 'b.pdf', round: 1 })
      await mill.drain(code.handlers(), { for: '1d' })
      await mill.query(APPROVE, [id])
      await mill.signal(code.get<Workflow>('review'), id, 'decided', undefined)
      await finish(mill, code.handlers())
      expect(publish.applied).toEqual([{ document: 'a.pdf', by: 'ada' }])
      expect(archive.applied).toEqual(['b.pdf'])
    },
  },
  {
    title: 'a loop polls once in each round, until it is cancelled',
    at: ['docs/guide/signals-and-children.md', '.handle(watchFeed'],
    async run(mill, load) {
      const poll = fakeService('poll')
      const code = load({
        mill,
        pollFeed: (feed: string, key: string, signal: AbortSignal) =>
          abortable(signal, () => poll(feed, key)),
      })
      await mill.enqueue(code.get('watchFeed'), { feed: 'a', intervalMs: 86_400_000 })
      await mill.drain(code.handlers(), { for: '36h' })
      await code.get<(feed: string) => Promise<unknown>>('unsubscribe')('a')
      await finish(mill, code.handlers())
      expect(poll.applied).toEqual(['a', 'a'])
    },
  },
  {
    title: 'each child is started once',
    at: ['docs/guide/signals-and-children.md', 'run.callMany('],
    async run(mill, load) {
      const code = load({ orderId: 'A', listPictures: () => ['a', 'b'] })
      const started = new Set<string>()
      function child(_input: unknown, run: Run) {
        started.add(run.id)
        return { pdf: 'A.pdf' }
      }
      const children = ['invoice', 'resize'].map((name) =>
        defineHandlers().handle(code.get(name), child),
      )
      const { id } = await mill.enqueue(fragment)
      await finish(mill, [asHandler(code, 'pdf'), ...children])
      expect(started.size).toBe(3)
      expect(await mill.jobs.get(id)).toMatchObject({ result: 'A.pdf' })
    },
  },
  {
    title: 'each message is answered once, and the idle chat is closed',
    at: ['docs/guide/signals-and-children.md', '.handle(chat'],
    async run(mill, load) {
      const [answer, close] = [fakeService('answer'), fakeService('close')]
      const code = load({ answer, close })
      const { id } = await mill.enqueue(code.get('chat'), { room: 'A' })
      for (const text of ['hi', 'hi'])
        await mill.signal(code.get<Workflow>('chat'), id, 'message', text)
      await finish(mill, code.handlers())
      expect(answer.applied).toEqual([
        { room: 'A', text: 'hi' },
        { room: 'A', text: 'hi' },
      ])
      expect(close.applied).toEqual(['A'])
    },
  },
  {
    title: 'a new job takes the patched path',
    at: ['docs/guide/changing-workflows.md', 'polish the draft'],
    async run(mill, load) {
      const code = load({ write: (draft?: string) => (draft ? `polished ${draft}` : 'draft') })
      const { id } = await mill.enqueue(fragment)
      await finish(mill, [asHandler(code, 'text')])
      expect(await mill.jobs.get(id)).toMatchObject({ result: 'polished draft' })
    },
  },
  {
    title: 'the saga charges and ships once',
    at: ['docs/guide/workflow-recipes.md', '// order.ts'],
    async run(mill, load) {
      const charge = fakeService('charge')
      const ship = fakeService('ship')
      const code = load({ services: { charge, ship } })
      await mill.enqueue(code.get('order'), { orderId: 'A' })
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual(['A'])
      expect(ship.applied).toEqual(['A'])
    },
  },
  {
    title: 'a cancelled saga refunds, and does not ship',
    at: ['docs/guide/workflow-recipes.md', '// order.ts'],
    async run(mill, load) {
      const ship = fakeService('ship')
      const refund = fakeService('refund')
      const code = load({
        services: { charge: () => undefined, ship, refund, cancelShipment: () => 'cancelled' },
      })
      const { id } = await mill.enqueue(code.get('order'), { orderId: 'A' })
      await mill.drain(code.handlers(), { for: '30m' })
      await mill.jobs.cancel(id)
      await finish(mill, code.handlers())
      expect(ship.applied).toEqual([])
      assertAtLeastOnce(refund.applied, ['A'])
    },
  },
  {
    title: 'the label gets the address that a step has returned',
    at: ['docs/guide/workflows.md', 'sendLabel(address'],
    async run(mill, load) {
      const sendLabel = fakeService('label')
      const code = load({ orderId: 'A-17', findAddress, sendLabel })
      await mill.enqueue(fragment)
      await finish(mill, [asHandler(code)])
      expect(sendLabel.applied).toEqual(['Elm Street'])
    },
  },
  {
    title: 'an SDK that returns its errors sends the mail once',
    at: ['docs/guide/workflows.md', 'mailer.send('],
    async run(mill, load) {
      const mail = fakeService('mail')
      await mill.enqueue(fragment)
      await finish(mill, [asHandler(load({ orderId: 'A-17', mailer: mailerOf(mail) }))])
      expect(mail.applied).toEqual(['A-17'])
    },
  },
  {
    title: 'each month until the cancellation is charged once',
    at: ['docs/guide/workflow-recipes.md', '.handle(subscription'],
    async run(mill, load) {
      const charge = fakeService('charge', (_month: number) => 'paid')
      const output = fakeConsole()
      const code = load({
        console: output,
        charge: (_id: string, month: number, key: string) => charge(month, key),
      })
      const { id } = await mill.enqueue(code.get('subscription'), {
        subscriptionId: 'ada',
        since: mill.now.toISOString(),
        month: 0,
      })
      await mill.drain(code.handlers(), { for: '40d' })
      await mill.signal(code.get<Workflow>('subscription'), id, 'cancel', undefined)
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual([0, 1])
      assertAtLeastOnce(output.lines, ['ada, month 0: paid', 'ada, month 1: paid'])
    },
  },
  {
    title: 'a declined card is tried four times, and the partner is told',
    at: ['docs/guide/workflow-recipes.md', '.handle(subscription'],
    async run(mill, load) {
      const output = fakeConsole()
      const charge = fakeService('charge', (_month: number) => 'declined')
      const code = load({
        console: output,
        charge: (_id: string, month: number, key: string) => charge(month, key),
      })
      await mill.enqueue(code.get('subscription'), {
        subscriptionId: 'bob',
        since: mill.now.toISOString(),
        month: 1,
      })
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual([1, 1, 1, 1])
      assertAtLeastOnce(output.lines, ['bob, month 1: declined'])
    },
  },
  {
    title: 'a scan stores each page once, in order',
    at: ['docs/guide/workflow-recipes.md', '.handle(scan'],
    async run(mill, load) {
      const store = fakeService<string>('upload')
      const code = load({
        readPage: (file: string, page: number, signal: AbortSignal) =>
          abortable(signal, async () => `${file} p${page}. `),
        upload: (path: string, parts: AsyncIterable<string>, signal: AbortSignal) =>
          abortable(signal, async () => store((await collect(parts)).join(''), path)),
      })
      const { id } = await mill.enqueue(code.get('scan'), { tenant: 'acme', file: 'a', pages: 2 })
      await finish(mill, code.handlers())
      expect(store.applied).toEqual(['a p1. a p2. '])
      expect(await mill.jobs.get(id)).toMatchObject({ result: `${id}.txt` })
    },
  },
  {
    title: 'the agent calls each tool once, and refunds only after approval',
    at: ['docs/guide/workflow-recipes.md', '.handle(agent'],
    async run(mill, load) {
      const callTool = fakeService('tool', (tool: string) => tool)
      const code = load({ console: fakeConsole(), callTool })
      const { id } = await mill.enqueue(code.get('agent'), { prompt: 'Help' })
      await mill.drain(code.handlers(), { for: '1d' })
      expect(callTool.applied).toEqual(['find order'])
      await mill.signal(code.get<Workflow>('agent'), id, 'decision:2', { isApproved: true })
      await finish(mill, code.handlers())
      expect(callTool.applied).toEqual(['find order', 'refund'])
      expect(await mill.jobs.get(id)).toMatchObject({ result: 'find order, refund' })
    },
  },
]

/** Makes a handler of a snippet that assumes `run`. It returns the expression `result`. */
function asHandler(code: LoadedCode, result?: string): Handlers<string> {
  return defineHandlers().handle(fragment, (_input, run) => code.execute(run, result))
}

function findAddress(_orderId: string, signal: AbortSignal) {
  return abortable(signal, async () => 'Elm Street')
}

function fakePayments() {
  const charge = fakeService('charge')
  const payments = {
    charge: (order: string, { idempotencyKey, signal }: CallOptions) =>
      abortable(signal, () => charge(order, idempotencyKey)),
  }
  return { charge, payments }
}
