import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  defineStream,
  migrations,
  RateLimited,
  RetryIn,
  typed,
} from 'millrace'
import type { DurationInput, QueueDefaults, TimeInput } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import { tracing } from 'millrace/otel'
import { testMill } from 'millrace/testing'
import type { TestMill } from 'millrace/testing'
import { checkDuration } from '../../src/core/time/duration.ts'
import { checkInstant } from '../../src/core/time/instant.ts'
import { compilerErrors } from '../support/compiler.ts'
import { poolOfFile } from '../support/file-database.ts'

const HOUR_MS = 3_600_000
const START = Date.UTC(2030, 0, 1)
const mail = defineJob('mail')

async function openMill(): Promise<TestMill> {
  return testMill({ database: await poolOfFile(), now: instantAt(0), logger: false })
}

function dateAt(hours: number): Date {
  return new Date(START + hours * HOUR_MS)
}

function instantAt(hours: number): Temporal.Instant {
  return Temporal.Instant.fromEpochMilliseconds(START + hours * HOUR_MS)
}

/** Like a value of a polyfill: another class, with the tag and getters on its prototype. */
function imitate<T extends object>(value: T): T {
  const prototype = {}
  for (const name of Reflect.ownKeys(Reflect.getPrototypeOf(value) ?? {})) {
    if (name !== 'toJSON')
      Object.defineProperty(prototype, name, { get: () => Reflect.get(value, name) })
  }
  return Object.create(prototype)
}

function defaultsWith(hours: (count: number) => DurationInput): QueueDefaults {
  return {
    timeout: hours(1),
    keep: { dead: hours(2) },
    retry: { backoff: { type: 'exponential', base: hours(3), cap: hours(4) } },
  }
}

interface Values {
  readonly name: string
  readonly time: (hours: number) => TimeInput
  readonly span: (hours: number) => Temporal.Duration
}

const VALUES: readonly Values[] = [
  { name: 'Temporal', time: instantAt, span: (hours) => Temporal.Duration.from({ hours }) },
  {
    name: 'a polyfill',
    time: (hours) => imitate(instantAt(hours).toZonedDateTimeISO('Asia/Kolkata')),
    span: (hours) => imitate(Temporal.Duration.from({ hours })),
  },
]

describe.each(VALUES)('with values of $name', ({ time, span }) => {
  test('jobs, messages and schedules are due and expire as with a Date', async () => {
    await using mill = await openMill()
    const outbox = defineOutbox('sync', { message: typed<number>(), key: String, onDead: 'halt' })
    const moved = await mill.enqueue(mail)
    await mill.jobs.reschedule(moved.id, { at: time(1) })
    await mill.enqueue(mail, undefined, { at: time(1), expires: span(2) })
    await mill.enqueueMany(mail, [undefined], { delay: span(1), expires: time(2) })
    const { items } = await mill.jobs.list().page()
    expect(items).toMatchObject(Array.from({ length: 3 }, () => ({ dueAt: dateAt(1) })))
    expect(
      items.filter(
        (job) => job.state === 'pending' && job.expiresAt?.getTime() === START + 2 * HOUR_MS,
      ),
    ).toHaveLength(2)

    await mill.send(outbox, 1, { delay: span(2) })
    const delivered: Date[] = []
    const handlers = defineHandlers().deliver(outbox, () => void delivered.push(mill.now))
    await mill.drain(handlers, { for: span(2) })
    expect(delivered).toEqual([dateAt(2)])

    const options = {
      kind: mail,
      every: span(8),
      startAt: time(3),
      endAt: time(12),
      expires: span(1),
    }
    await mill.schedule('report', options)
    expect(await mill.schedules.next('report')).toEqual([dateAt(3), dateAt(11)])
    // @ts-expect-error a schedule takes only a duration
    await expect(mill.schedule('x', { ...options, expires: time(1) })).rejects.toThrow(
      'expire at once',
    )
  })

  test('stored defaults and limits come back as milliseconds', async () => {
    await using mill = await openMill()
    await mill.queues.set('default', defaultsWith(span))
    await mill.queues.limit('default', { rate: { limit: 5, per: span(1) } })
    expect(await mill.queues.list()).toMatchObject([
      {
        defaults: defaultsWith((hours) => hours * HOUR_MS),
        limits: { effective: { rate: { per: HOUR_MS } } },
      },
    ])
    await expect(mill.queues.set('default', { expires: time(1) })).rejects.toThrow('expire at once')
  })

  test('filters select the jobs on the right side of the time', async () => {
    await using mill = await openMill()
    const fails = defineJob('fails', { retry: { failures: 1 } })
    const handlers = defineHandlers().handle(fails, () => Promise.reject(new Error('no')))
    for (const hours of [0, 2]) {
      mill.advance(time(hours))
      await mill.enqueue(fails)
      await mill.drain(handlers)
    }
    for (const field of [
      'createdAfter',
      'createdBefore',
      'finishedAfter',
      'finishedBefore',
      'failedAfter',
    ]) {
      const { items } = await mill.jobs.list({ [field]: time(1) }, { trustIds: true }).page()
      expect(items).toMatchObject([{ createdAt: dateAt(field.endsWith('After') ? 2 : 0) }])
    }
    expect(await mill.jobs.acknowledge({ finishedBefore: time(1) })).toMatchObject({ applied: 1 })
    expect(await mill.jobs.retry({ finishedBefore: time(1) })).toMatchObject({ applied: 1 })
    mill.advance(span(2))
    expect(await mill.jobs.cleanup({ finishedBefore: span(3) })).toMatchObject({ applied: 0 })
    expect(await mill.jobs.cleanup({ finishedBefore: time(3) })).toMatchObject({ applied: 1 })
  })

  test('a workflow waits for the given times', async () => {
    await using mill = await openMill()
    const flow = defineJob('flow')
    const times: Date[] = []
    const handlers = defineHandlers()
      .handle(mail, () => void times.push(mill.now))
      .handle(flow, async (_input, run) => {
        await run.sleep('until', time(1))
        await run.sleep('for', span(1))
        await run.call(mail, undefined, { delay: span(1) })
        await run.enqueue(mail, undefined, { at: time(5) })
      })
    await mill.enqueue(flow)
    await mill.drain(handlers, { for: span(6) })
    expect(times).toEqual([dateAt(3), dateAt(5)])
  })

  test('streams, locks and targets take them', async () => {
    await using mill = await openMill()
    const stream = defineStream('orders', { data: typed<number>() })
    for (const hours of [0, 2, 4]) {
      mill.advance(time(hours))
      await mill.publish(stream, hours)
    }
    await mill.streams.read(stream)
    expect(await mill.streams.trim(stream, { before: time(1) })).toEqual({ removed: 1 })
    for await (const event of mill.subscribe(stream, { as: 'reader', from: time(3) })) {
      expect(event.data).toBe(4)
      break
    }
    expect(await mill.streams.trim(stream, { before: span(1) })).toEqual({ removed: 1 })
    await using lock = await mill.lock('a', { ttl: span(1), wait: span(1) })
    expect(lock.expiresAt).toEqual(dateAt(5))
    expect(() =>
      dashboard(mill, { access: () => 'view', targets: { mail: span(1) } }),
    ).not.toThrow()
  })

  test('RetryIn and RateLimited keep the delay', () => {
    expect(new RetryIn(span(2)).delayMs).toBe(2 * HOUR_MS)
    expect(new RateLimited(span(2)).until).toBe(2 * HOUR_MS)
    expect(new RateLimited(time(2)).until).toEqual(dateAt(2))
  })
})

test.each([
  ['P1W1DT1H1M1.001S', 8 * 24 * HOUR_MS + HOUR_MS + 61_001],
  ['PT0.000000001S', 1],
  ['P21900D', 21_900 * 24 * HOUR_MS],
])('the duration %s is %i ms', (text, ms) => {
  expect(checkDuration('delay', Temporal.Duration.from(text))).toBe(ms)
})

test.each([
  [Temporal.Duration.from('P1M'), 'add the duration to a ZonedDateTime'],
  [Temporal.Duration.from('P1Y'), 'add the duration to a ZonedDateTime'],
  [Temporal.PlainDate.from('2030-01-01'), 'toZonedDateTime(timeZone)'],
  [Temporal.PlainDateTime.from('2030-01-01T09:00'), 'toZonedDateTime(timeZone)'],
  [Temporal.PlainTime.from('09:00'), 'Build a ZonedDateTime'],
])('%s is refused with the cure', (value, cure) => {
  expect(() => checkDuration('delay', value)).toThrow(cure)
  expect(() => checkInstant('at', value)).toThrow(cure)
  // @ts-expect-error the plain types do not compile
  expect(new RateLimited(value).warning).toContain(cure)
})

test('a time or a duration in place of options is refused', async () => {
  await using mill = await openMill()
  // oxlint-disable-next-line typescript/no-explicit-any -- as from JavaScript
  const values: readonly any[] = [dateAt(1), instantAt(1), imitate(Temporal.Duration.from('PT1H'))]
  for (const value of values) {
    const calls: readonly (() => unknown)[] = [
      () => mill.enqueue(mail, undefined, value),
      () => mill.enqueueMany(mail, [undefined], value),
      () => mill.enqueueMany(mail, [undefined], () => value),
      () => mill.enqueue(mail, undefined, { keep: value }),
      () => mill.jobs.cancel(value),
      () => mill.jobs.applyOptions(mail, value),
      () => mill.jobs.stats(value),
      () => mill.worker().stop(value),
      () => mill.worker().run(value),
      () => migrations('memory:', value),
      () => tracing(value),
    ]
    for (const call of calls)
      await expect(async () => call()).rejects.toThrow('not a time or a duration')
    await expect(mill.health.attention({ targets: value })).rejects.toThrow('for each queue')
  }
  expect((await mill.jobs.list().page()).items).toEqual([])
})

// The declarations that name a `Date` or a `Duration` for another reason than an option.
const OTHER_USES = [
  /^type (Duration|DurationInput|TimeInput) =/,
  /^ +(: T extends Date|\? Date \| string$|\| Date$)/,
  /^ +onTime\?: \(\(now: Date\)/,
]

test('every option of the API that takes a time or a duration takes Temporal values', () => {
  const api = readFileSync(new URL('../../api.txt', import.meta.url), 'utf8')
  const narrow = api.split('\n\n').flatMap((declaration) => {
    // Results are readonly, and options are not, but for a few.
    const isOptions = /^(interface|type) \w+(Options|Filter)\b/m.test(declaration)
    const inputs = isOptions
      ? declaration
      : declaration.replaceAll(/readonly (\w+\??: [^;\n]*|Date\[\])/g, '')
    return inputs
      .replaceAll(/'.*?'/g, '')
      .split('\n')
      .filter((line) => /\b(Date|Duration)\b/.test(line))
  })
  expect(narrow.filter((line) => !OTHER_USES.some((use) => use.test(line)))).toEqual([])
  expect(api).not.toMatch(/readonly \w+\??: [^;\n]*(Time|Duration)Input/)
})

test("the types compile without TypeScript's Temporal library", { tags: ['slow'] }, () => {
  const program = `
    import { defineJob, type Mill } from '../../dist/index.js'
    declare const mill: Mill
    declare const instant: { [Symbol.toStringTag]: 'Temporal.Instant'; epochMilliseconds: number }
    await mill.enqueue(defineJob('a'), undefined, { at: instant, expires: new Date() })
    // @ts-expect-error a string is no time
    await mill.enqueue(defineJob('a'), undefined, { at: 'tomorrow' })
    // @ts-expect-error the library is not loaded
    Temporal.Now.instant()`
  const options = { lib: ['es2024', 'esnext.disposable'], skipLibCheck: false }
  expect(compilerErrors(new Map([['main.ts', program]]), options)).toEqual([])
})
