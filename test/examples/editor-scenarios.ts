import { defineHandlers, defineJob, typed } from 'millrace'
import type { JobKind, OutboxDefinition } from 'millrace'
import { Deliver, Handle, HandleMany } from 'millrace/nestjs'
import { fakeEffect } from 'millrace/testing'
import type { CrashMill } from 'millrace/testing'
import { expect } from 'vitest'
import { loadCode } from '../docs/crashes/load.ts'
import type { Fakes, LoadedCode } from '../docs/crashes/load.ts'
import {
  abortable,
  fakeConsole,
  fakePartner,
  finish,
  providerHandlers,
} from '../docs/crashes/scenario.ts'
import type { Scenario } from '../docs/crashes/scenario.ts'
import type { Location } from '../docs/crashes/sources.ts'

const WORKER = 'src/worker/api.ts'
const HANDLERS = 'src/worker/handlers.ts'
const RUN = 'src/worker/run/handler/public-types.ts'
const WORKFLOW = 'src/worker/steps/workflow-run.ts'
const NEST = 'src/nestjs/decorators.ts'

const INPUT = { userId: 'ada', orderId: 'A-7', cents: 500, id: 'page', month: 1 }
const input = typed<object>()
const KINDS = {
  welcome: loadCode(['src/jobs/define/kind.ts', 'welcome-email']).get('welcome'),
  billing: defineJob('billing', { input }),
  charge: defineJob('charge', { input, result: typed<object>() }),
  index: defineJob('index', { input }),
  order: defineJob('order', { input, signals: { packed: typed<object>() } }),
  ship: defineJob('ship', { input }),
}
const webhooks = loadCode(['src/outbox/outbox.ts']).get<OutboxDefinition>('webhooks')

/** Crash tests of the `@example` blocks in doc comments, which an editor shows. */
export const EDITOR_SCENARIOS: readonly Scenario[] = [
  handler([WORKER, '.handle(welcome'], [KINDS.welcome], ['mail ada']),
  handler([RUN, '.handle(welcome'], [KINDS.welcome], ['mail ada']),
  handler([NEST, '@Handle('], [KINDS.welcome], ['mail ada'], 'Mailer'),
  handler([HANDLERS, '.handle(welcome'], [KINDS.welcome, KINDS.charge], ['charge 500', 'mail ada']),
  handler([RUN, '.handle(ship'], [KINDS.ship], ['ship A-7']),
  handler([WORKER, '.handleMany('], [KINDS.index], ['index page']),
  handler([HANDLERS, '.handleMany('], [KINDS.index], ['index page']),
  handler([NEST, '@HandleMany('], [KINDS.index], ['index page'], 'Indexer'),
  delivery([WORKER, '.deliver(']),
  delivery([NEST, '@Deliver('], 'Webhooks'),
  workflow([WORKFLOW, '.handle(order'], ['charge 500', 'ship A-7']),
  workflow([WORKFLOW, "= await run.step('charge'"], ['charge 500']),
  workflow([WORKFLOW, 'notify ${count}'], ['mail ada']),
  withoutService([WORKFLOW, 'run.call(charge'], ['charge 500']),
  withoutService([WORKFLOW, 'run.callMany('], ['mail ada', 'mail grace']),
  workflow([WORKFLOW, 'run.patched('], ['mail ada']),
  withoutService([WORKFLOW, "run.step('start'"], []),
  withoutService([WORKFLOW, 'run.sleep('], []),
  withoutService([WORKFLOW, '= await run.waitFor('], []),
  withoutService([WORKFLOW, 'first parcel'], []),
  withoutService([WORKFLOW, 'run.defer('], []),
  withoutService([RUN, 'run.history('], []),
  withoutService([RUN, 'run.enqueue('], ['ship A-7']),
  transaction([RUN, 'run.transaction(async']),
  transaction([RUN, "run.transaction('mark"]),
  {
    title: 'the month advances once in 30 days',
    at: [RUN, '.handle(billing'],
    faults: ['crash'],
    async run(mill, load) {
      const { id } = await mill.enqueue(KINDS.billing, { month: 1 })
      await mill.drain(load(createApplication().fakes).handlers(), { for: '45d' })
      expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', input: { month: 2 } })
    },
  },
  {
    title: 'the date is printed',
    at: ['src/core/schema.ts', '.handle(remind'],
    async run(mill, load) {
      const output = fakeConsole()
      const code = load({ worker: defineHandlers(), console: output })
      await mill.enqueue(code.get('remind'), { userId: 'ada', at: new Date(0) })
      await finish(mill, code.handlers())
      expect(output.lines.at(-1)).toEqual(new Date(0))
    },
  },
]

/** What the examples assume of the reader's application. */
function createApplication(): { fakes: Fakes; effects(): readonly string[] } {
  const effect = fakeEffect<string, object>('service', () => ({ receipt: 'R-1' }))
  const service =
    (name: string) =>
    (value: string | number, options: { idempotencyKey?: string; signal?: AbortSignal } = {}) =>
      abortable(options.signal, () => effect(`${name} ${value}`, options))
  let polls = 0
  return {
    effects: () => effect.applied.toSorted(),
    fakes: {
      ...KINDS,
      ...INPUT,
      Handle,
      HandleMany,
      worker: defineHandlers(),
      sendMail: service('mail'),
      chargeCard: service('charge'),
      shipOrder: service('ship'),
      isPaid: () => ++polls > 1,
      openFile: () => ({ close() {} }),
      search: {
        async upsert(documents: readonly { id: string }[]) {
          for (const { id } of documents) await effect(`index ${id}`, { idempotencyKey: id })
        },
      },
    },
  }
}

function titleOf([, text]: Location, effects: readonly string[]): string {
  return `the example with "${text}" completes with the effects [${effects.join(', ')}]`
}

async function handlersOf(code: LoadedCode, provider?: string) {
  return provider === undefined ? code.handlers() : providerHandlers(code, provider)
}

function handler(
  at: Location,
  kinds: readonly JobKind[],
  expected: readonly string[],
  provider?: string,
): Scenario {
  return {
    title: titleOf(at, expected),
    at,
    async run(mill, load) {
      const { fakes, effects } = createApplication()
      for (const kind of kinds) await mill.enqueue(kind, INPUT)
      await finish(mill, await handlersOf(load(fakes), provider))
      expect(effects()).toEqual(expected)
    },
  }
}

function delivery(at: Location, provider?: string): Scenario {
  return {
    title: 'the message takes effect once',
    at,
    async run(mill, load) {
      const { post, fetch } = fakePartner(503)
      const code = load({ worker: defineHandlers(), Deliver, webhooks, fetch, url: '/hook' })
      const message = { orderId: 'A-7', status: 'paid' }
      await mill.send(webhooks, message)
      await finish(mill, await handlersOf(code, provider))
      expect(post.applied).toEqual([JSON.stringify(message)])
    },
  }
}

function workflow(at: Location, expected: readonly string[]): Scenario {
  return {
    title: titleOf(at, expected),
    at,
    async run(mill, load) {
      const { fakes, effects } = createApplication()
      await runOrder(mill, load(fakes), fakes)
      expect(effects()).toEqual(expected)
    },
  }
}

/** A snippet that calls no service itself gets only crashes, to save time. */
function withoutService(at: Location, expected: readonly string[]): Scenario {
  return { ...workflow(at, expected), faults: ['crash'] }
}

function transaction(at: Location): Scenario {
  return {
    title: titleOf(at, ['paid']),
    at,
    async run(mill, load) {
      const { fakes } = createApplication()
      await mill.query("create table orders as select 'A-7' as id, false as paid")
      await runOrder(mill, load(fakes), fakes)
      expect((await mill.query('select paid from orders')).rows).toEqual([{ paid: true }])
    },
  }
}

/** A snippet that registers no handler is the body of one. Other examples handle its children. */
async function runOrder(mill: CrashMill, code: LoadedCode, fakes: Fakes): Promise<void> {
  const { id } = await mill.enqueue(KINDS.order, INPUT)
  await mill.signal(KINDS.order, id, 'packed', { parcel: 'P-7' })
  await finish(mill, [
    code.handlers()[0] ?? defineHandlers().handle(KINDS.order, (_input, run) => code.execute(run)),
    ...loadCode([HANDLERS, '.handle(welcome'], fakes).handlers(),
    ...loadCode([RUN, '.handle(ship'], { ...fakes, isPaid: () => true }).handlers(),
  ])
}
