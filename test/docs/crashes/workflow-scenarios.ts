import { defineHandlers, defineJob, typed } from 'millrace'
import type { Handlers, Run } from 'millrace'
import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import type { LoadedCode } from './load.ts'
import { abortable, assertAtLeastOnce, fakeConsole, finish } from './scenario.ts'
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
      const code = load({ payments, warehouse })
      await mill.enqueue(code.get('checkout'), { order: 'A' })
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual(['A'])
      expect(ship.applied).toEqual(['A'])
    },
  },
  {
    title: 'each step of an order takes effect once',
    at: ['docs/guide/workflows.md', 'before the survey'],
    async run(mill, load) {
      const { charge, payments } = fakePayments()
      const ship = fakeService('ship')
      const sendSurvey = fakeService('sendSurvey')
      const code = load({ payments, shipping: { ship }, sendSurvey })
      await mill.enqueue(code.get('order'), { orderId: 'A' })
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual(['A'])
      expect(ship.applied).toEqual(['A'])
      expect(sendSurvey.applied).toEqual(['A'])
    },
  },
  {
    title: 'each item is reserved once',
    at: ['docs/guide/workflows.md', 'reserve(item'],
    async run(mill, load) {
      const reserve = fakeService('reserve')
      const items = [{ id: 'a' }, { id: 'b' }]
      const code = load({ items, reserve, checkStock: () => 3, checkCredit: () => true })
      const { id } = await mill.enqueue(fragment)
      await finish(mill, [asHandler(code, '[stock, credit]')])
      expect(reserve.applied).toEqual(items)
      expect(await mill.jobs.get(id)).toMatchObject({ result: [3, true] })
    },
  },
  {
    title: 'the account is debited once',
    at: ['docs/guide/workflows.md', "run.transaction('book'"],
    async run(mill, load) {
      await mill.query('create table accounts (id text, balance int)')
      await mill.query('insert into accounts values ($1, 1000)', ['ada'])
      const code = load()
      await mill.enqueue(fragment)
      await finish(mill, [asHandler(code)])
      const { rows } = await mill.query('select balance from accounts')
      expect(rows).toEqual([{ balance: 500 }])
    },
  },
  {
    title: 'a step with its own retries charges once',
    at: ['docs/guide/workflows.md', 'idempotencyKey: key, signal'],
    async run(mill, load) {
      const { charge, payments } = fakePayments()
      const code = load({ payments, orderId: 'A' })
      await mill.enqueue(fragment)
      await finish(mill, [asHandler(code)])
      expect(charge.applied).toEqual(['A'])
    },
  },
  {
    title: 'a failed shipment is cancelled, and then refunded',
    at: ['docs/guide/workflows.md', 'not shipped, refunded'],
    async run(mill, load) {
      const undo = fakeService('undo')
      const code = load({
        orderId: 'A',
        shipping: {
          ship: () => Promise.reject(new Error('out of stock')),
          cancel: () => undo('shipment'),
        },
        payments: { refund: () => undo('charge') },
      })
      const { id } = await mill.enqueue(fragment)
      await mill.drain(asHandler(code), { for: '1d' })
      assertAtLeastOnce(undo.applied, ['shipment', 'charge'])
      expect(await mill.jobs.get(id)).toMatchObject({
        state: 'dead',
        error: { message: 'not shipped, refunded' },
      })
    },
  },
  {
    title: 'an approved document is published once',
    at: ['docs/guide/workflows.md', 'archive(document'],
    async run(mill, load) {
      const publish = fakeService('publish')
      const code = load({
        publish: (_document: string, by: string, key: string) => publish(by, key),
      })
      const { id } = await mill.enqueue(code.get('review'), { document: 'a.pdf' })
      await mill.drain(code.handlers(), { for: '1d' })
      await mill.signal(code.get<Workflow>('review'), id, 'approved', { by: 'ada' })
      await finish(mill, code.handlers())
      expect(publish.applied).toEqual(['ada'])
    },
  },
  {
    title: 'a document without approval is archived once',
    at: ['docs/guide/workflows.md', 'archive(document'],
    async run(mill, load) {
      const archive = fakeService('archive')
      const code = load({ archive })
      await mill.enqueue(code.get('review'), { document: 'a.pdf' })
      await finish(mill, code.handlers())
      expect(archive.applied).toEqual(['a.pdf'])
    },
  },
  {
    title: 'a late approval gets one reminder',
    at: ['docs/guide/workflows.md', 'remind(document'],
    async run(mill, load) {
      const remind = fakeService('remind')
      const publish = fakeService('publish')
      const code = load({
        remind,
        publish: (_document: string, by: string, key: string) => publish(by, key),
      })
      const { id } = await mill.enqueue(code.get('review'), { document: 'a.pdf' })
      await mill.drain(code.handlers(), { for: '4d' })
      await mill.signal(code.get<Workflow>('review'), id, 'approved', { by: 'ada' })
      await finish(mill, code.handlers())
      expect(remind.applied).toEqual(['a.pdf'])
      expect(publish.applied).toEqual(['ada'])
    },
  },
  {
    title: 'each child is started once',
    at: ['docs/guide/workflows.md', 'run.callMany('],
    async run(mill, load) {
      const code = load({ orderId: 'A', listPictures: () => [{ url: 'a' }, { url: 'b' }] })
      const started = new Set<string>()
      function child(_input: unknown, run: Run) {
        started.add(run.id)
        return { pdf: 'A.pdf' }
      }
      const children = ['invoice', 'resize'].map((name) =>
        defineHandlers().handle(code.get(name), child),
      )
      const { id } = await mill.enqueue(fragment)
      await finish(mill, [asHandler(code, '[pdf, completed]'), ...children])
      expect(started.size).toBe(3)
      expect(await mill.jobs.get(id)).toMatchObject({ result: ['A.pdf', 2] })
    },
  },
  {
    title: 'each signal is credited once',
    at: ['docs/guide/long-lived-workflows.md', '.handle(account'],
    async run(mill, load) {
      const credit = fakeService('credit')
      const code = load({
        credit: (key: string, _user: string, points: number) => credit(points, key),
      })
      const { id } = await mill.enqueue(code.get('account'), { user: 'ada', points: 0 })
      await mill.signal(code.get<Workflow>('account'), id, 'earn', 50)
      await mill.signal(code.get<Workflow>('account'), id, 'earn', 50)
      await mill.signal(code.get<Workflow>('account'), id, 'close', undefined)
      await finish(mill, code.handlers())
      expect(credit.applied).toEqual([50, 50])
      expect(await mill.jobs.get(id)).toMatchObject({ input: { points: 100 } })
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
    title: 'a cart is ordered once, with every change',
    at: ['docs/guide/workflow-recipes.md', '.handle(cart'],
    async run(mill, load) {
      const order = fakeService('order')
      const code = load({
        placeOrder: (_id: string, items: string[], key: string) => order(items, key),
      })
      const { id } = await mill.enqueue(code.get('cart'), { cartId: 'A', items: ['milk'] })
      await mill.signal(code.get<Workflow>('cart'), id, 'add', 'tea')
      await mill.signal(code.get<Workflow>('cart'), id, 'remove', 'milk')
      await mill.signal(code.get<Workflow>('cart'), id, 'checkout', undefined)
      await finish(mill, code.handlers())
      expect(order.applied).toEqual([['tea']])
    },
  },
  {
    title: 'an abandoned cart gets one reminder',
    at: ['docs/guide/workflow-recipes.md', '.handle(cart'],
    async run(mill, load) {
      const remind = fakeService('remind')
      const code = load({ remind })
      await mill.enqueue(code.get('cart'), { cartId: 'A', items: [] })
      await finish(mill, code.handlers())
      expect(remind.applied).toEqual(['A'])
    },
  },
  {
    title: 'each month until the cancellation is charged once',
    at: ['docs/guide/workflow-recipes.md', '.handle(subscription'],
    async run(mill, load) {
      const charge = fakeService('charge')
      const code = load({ charge: (_id: string, month: number, key: string) => charge(month, key) })
      const { id } = await mill.enqueue(code.get('subscription'), {
        subscriptionId: 'ada',
        since: mill.now.toISOString(),
        month: 0,
      })
      await mill.drain(code.handlers(), { for: '40d' })
      await mill.signal(code.get<Workflow>('subscription'), id, 'cancel', undefined)
      await finish(mill, code.handlers())
      expect(charge.applied).toEqual([0, 1])
    },
  },
  {
    title: 'a declined charge is voided, and the account is locked',
    at: ['docs/guide/workflow-recipes.md', '.handle(subscription'],
    async run(mill, load) {
      const output = fakeConsole()
      const undo = fakeService('undo')
      const code = load({
        console: output,
        voidCharge: (_id: string, month: number) => undo(month),
      })
      await mill.enqueue(code.get('subscription'), {
        subscriptionId: 'bob',
        since: mill.now.toISOString(),
        month: 1,
      })
      await finish(mill, code.handlers())
      assertAtLeastOnce(undo.applied, [1])
      assertAtLeastOnce(output.lines, ['bob is locked'])
    },
  },
  {
    title: 'a bad address is reported, and a good one gets one mail',
    at: ['docs/guide/workflow-recipes.md', '.handle(mailing'],
    async run(mill, load) {
      const output = fakeConsole()
      const mail = fakeService('mail')
      const send = (address: string, key: string) =>
        address === 'nobody' ? Promise.reject(new Error('unknown')) : mail(address, key)
      const code = load({ console: output, send })
      await mill.enqueue(code.get('mailing'), { addresses: ['nobody', 'ada'] })
      await finish(mill, code.handlers())
      expect(mail.applied).toEqual(['ada'])
      // If the last attempt crashes, the crash is the cause.
      assertAtLeastOnce(output.lines, [expect.stringMatching(/^1 sent; failed: nobody: /)])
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

function fakePayments() {
  const charge = fakeService('charge')
  const payments = {
    charge: (order: string, { idempotencyKey, signal }: CallOptions) =>
      abortable(signal, () => charge(order, idempotencyKey)),
  }
  return { charge, payments }
}
