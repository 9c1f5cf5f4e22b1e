import {
  defineHandlers,
  defineJob,
  defineOutbox,
  defineStream,
  GiveUp,
  RateLimited,
  RetryIn,
  typed,
} from 'millrace'
import type { TestMill } from 'millrace/testing'
import { until } from '../support/until.ts'

/** Every place in which users can put a value. Names of kinds, queues, schedules and the like are not values. */
export const PLACES = [
  'input',
  'result',
  'carry',
  'attachment',
  'note',
  'log',
  'progress',
  'output',
  'message',
  'cause',
  'frame',
  'childMessage',
  'outage',
  'stepName',
  'stepResult',
  'stepMessage',
  'signalName',
  'signalData',
  'key',
  'group',
  'pausedGroup',
  'limitedGroup',
  'scheduleGroup',
  'declaredGroup',
  'haltedKey',
  'laggingKey',
  'event',
  'lock',
  'releasedLock',
  'outlivedLock',
] as const

export type Place = (typeof PLACES)[number]

/** The default `redact` takes it for a secret in any text. */
export const marked = (place: Place): string => `sk_live_Marked${place}Value`
export const MARKED: RegExp = /sk_live_Marked(\w+?)Value/g

function failure(place: Place): Error {
  const message = `no ${marked(place)}\n    at ${marked('frame')} (/app/a.js:1:2)`
  return new Error(message, { cause: new Error(marked('cause')) })
}

const any = typed<unknown>()
const once = { retry: { failures: 1 }, steps: { retry: { failures: 1 } } } as const
const later = { retry: { backoff: { type: 'fixed', base: '30d', cap: '30d' } } } as const
const child = defineJob('child', { input: any, ...once })
const hook = defineJob('hook', { input: any, ...once })
const parent = defineJob('parent', { input: any, whenDead: hook, ...once })
const done = defineJob('done', { input: any, result: any, output: any })
const paused = defineJob('paused', { carry: { text: '' } })
const waiting = defineJob('waiting', { signals: { paid: any, sent: any } })
const retrying = defineJob('retrying', { group: marked('declaredGroup'), queue: 'slow', ...later })
const postponed = defineJob('postponed')
const down = defineJob('down', { queue: 'provider' })
const idle = defineJob('idle', { input: any, queue: 'idle' })
const running = defineJob('running', { input: any, lease: '20d' })
const locking = defineJob('locking')
const halted = defineOutbox('halted', { message: any, onDead: 'halt', retry: once.retry })
const lagging = defineOutbox('lagging', { message: any, onDead: 'continue', ...later })
const orders = defineStream('orders', { data: any })

const fail = (place: Place) => (): Promise<never> => Promise.reject(failure(place))

const handlers = defineHandlers()
  .handle(child, fail('childMessage'))
  .handle(hook, () => undefined)
  .handle(parent, async (input, run) => {
    await run.step(`save ${marked('stepName')}`, () => marked('stepResult'))
    await run.step('fail', fail('stepMessage')).catch(() => undefined)
    await run.call(child, input)
  })
  .handle(done, async (_input, run) => {
    run.log(marked('log'))
    run.note(marked('note'))
    run.progress(1, 2, marked('progress'))
    run.attach({ of: marked('attachment') })
    await run.step('answer', (_key, { emit }) => emit(marked('output')))
    return marked('result')
  })
  .handle(paused, (_input, run) => {
    run.carry.text = marked('carry')
    return run.pause({ for: '30d' })
  })
  .handle(waiting, async (_input, run) => {
    await run.waitFor('paid')
    await run.waitFor(`sent:${marked('signalName')}`)
  })
  .handle(retrying, fail('message'))
  .handle(postponed, () => Promise.reject(new RetryIn('30d', marked('message'))))
  .handle(down, () =>
    Promise.reject(new RateLimited('20d', { outage: true, cause: failure('outage') })),
  )
  .deliver(halted, () => Promise.reject(new GiveUp(marked('message'))))
  .deliver(lagging, fail('message'))

/** The names that routes take, each with the values that lead to marked data. */
export const PARAMETERS = {
  queue: ['default', 'slow', 'provider', 'idle'],
  kind: ['retrying', 'parent'],
  stream: ['orders'],
  outbox: ['halted'],
  name: ['nightly', 'idle'],
  state: ['dead'],
  order: ['backlog'],
  text: ['sk'],
} as const

export const FLAGS = { byCause: true, full: true, deadFirst: true, dryRun: true, limit: 1 } as const

/** Puts a marked value into each place, and returns the ids of all jobs. */
export async function plant(mill: TestMill): Promise<readonly string[]> {
  const input = { text: marked('input') }
  const labels = {
    group: marked('group'),
    dedup: { key: marked('key'), scope: 'pending' },
  } as const
  for (const kind of [parent, done, idle, running]) await mill.enqueue(kind, input, labels)
  for (const kind of [paused, retrying, postponed]) await mill.enqueue(kind)
  await mill.enqueue(down, undefined, labels)
  const { id } = await mill.enqueue(waiting)
  await mill.jobs.signal(waiting, id, 'paid', marked('signalData'))
  await mill.jobs.signal(waiting, id, `paid:${marked('signalName')}`, null)
  await mill.send(halted, input, { key: marked('haltedKey') })
  await mill.send(lagging, input, { key: marked('laggingKey') })
  await mill.publish(orders, marked('event'))
  await mill.streams.read(orders)
  await mill.drain(handlers, { for: '1s' })

  await mill.enqueue(idle, input, { group: marked('pausedGroup') })
  await mill.queues.pause('idle', { group: marked('pausedGroup') })
  await mill.enqueue(idle, input, { group: marked('limitedGroup') })
  await mill.queues.limit('idle', { concurrency: 1 }, { group: marked('limitedGroup') })
  await mill.schedule('nightly', { kind: idle, input, group: marked('scheduleGroup'), every: '9d' })
  await mill.schedules.runNow('nightly')
  await mill.claim({ kinds: [running] })
  await mill.lock(marked('lock'), { ttl: '20d' })
  await mill.lock(marked('releasedLock'), { ttl: '20d' })
  await mill.locks.release(marked('releasedLock'))
  await outliveLock(mill)
  // Long enough for the findings about pauses and locks.
  mill.advance('2d')
  return (await mill.jobs.list({}).page()).items.map((job) => job.id)
}

async function outliveLock(mill: TestMill): Promise<void> {
  let isHeld = false
  const hold = (): Promise<never> => new Promise(() => (isHeld = true))
  const worker = mill
    .worker()
    .handle(retrying, fail('message'))
    .handle(locking, () => mill.withLock(marked('outlivedLock'), { ttl: '20d' }, hold))
  const { id } = await mill.enqueue(locking)
  await worker.start()
  await until(() => isHeld)
  await worker.stop({ grace: 0 })
  await mill.jobs.cancel(id)
}
