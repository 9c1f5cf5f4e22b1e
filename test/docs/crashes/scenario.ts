import { defineHandlers } from 'millrace'
import type { FollowData, Handlers, JobKind, KindTypes } from 'millrace'
import { crashTest } from 'millrace/testing'
import type { CrashMill, CrashTestOptions } from 'millrace/testing'
import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import type { FakeService } from '../../support/fake-service.ts'
import { isShortRun } from '../../support/short-run.ts'
import { noticeChannel } from '../../../src/core/contracts/telemetry.ts'
import { isMistakeCode } from '../../../src/core/mistakes.ts'
import type { Schema } from '../../../src/core/schema.ts'
import { decoratedMethods } from '../../../src/nestjs/decorators.ts'
import { loadCode } from './load.ts'
import type { Fakes, LoadedCode } from './load.ts'
import type { Location } from './sources.ts'

/** A crash test of a handler in the manual or the examples. */
export interface Scenario extends Pick<CrashTestOptions, 'abort' | 'faults'> {
  readonly title: string
  readonly at: Location
  run(mill: CrashMill, load: (fakes?: Fakes) => LoadedCode): Promise<void>
}

/** A kind that accepts any signal. */
export type Workflow = JobKind<KindTypes & { signals: Record<string, Schema> }>

const DEFAULT_FAULTS: Scenario['faults'] = isShortRun ? ['crash'] : undefined

/** Throws if a case fails. Returns the mistakes that were warned about, each with its case. */
export async function runScenario(
  // The harder setting: a recipe must also survive an abort in the middle of a request.
  { at, run, abort = 'at-stop', faults = DEFAULT_FAULTS }: Scenario,
  database?: string,
): Promise<readonly string[]> {
  const mistakes: string[] = []
  let caseId: string | null = null
  function collect(notice: unknown): void {
    const code: unknown = Object(notice).facts?.code
    if (isMistakeCode(code)) mistakes.push(`${code} (${caseId ?? 'undisturbed'})`)
  }

  noticeChannel.subscribe(collect)
  try {
    await crashTest(
      (mill, { id }) => {
        caseId = id
        return run(mill, (fakes) => loadCode(at, fakes))
      },
      { abort, faults, database, points: 'sampled', timeout: '1m' },
    )
  } finally {
    noticeChannel.unsubscribe(collect)
  }
  return mistakes
}

/** Drains, and asserts that no job is unfinished or dead. */
export async function finish(
  mill: CrashMill,
  handlers: readonly Handlers<string>[],
): Promise<void> {
  await mill.drain(handlers, { for: '100d' })
  await mill.assertNoLeaks()
}

/** Asserts that each value occurred, in this order, and no other. Repetitions are allowed. */
export function assertAtLeastOnce(actual: readonly unknown[], expected: readonly unknown[]): void {
  expect([...new Set(actual)]).toEqual(expected)
}

/** Like `fetch`, it rejects if the signal aborts before the response, even after the effect. */
export async function abortable<Result>(
  signal: AbortSignal | null | undefined,
  call: () => Promise<Result>,
): Promise<Result> {
  signal?.throwIfAborted()
  const result = await call()
  signal?.throwIfAborted()
  return result
}

/** The services as functions whose third argument is a signal, as in `abortable`. */
export function withSignals(services: Record<string, FakeService>): Fakes {
  return Object.fromEntries(
    Object.entries(services).map(([name, service]) => [
      name,
      (value: unknown, key: string, signal: AbortSignal) =>
        abortable(signal, () => service(value, key)),
    ]),
  )
}

export function fakeConsole(): { readonly lines: readonly string[]; log(line: string): void } {
  const lines: string[] = []
  return { lines, log: (line) => void lines.push(line) }
}

/** A partner that responds with these statuses first. It applies a body once per idempotency key. */
export function fakePartner(...statuses: number[]): { post: FakeService; fetch: typeof fetch } {
  const post = fakeService('post')
  return {
    post,
    async fetch(url, { body, headers, signal } = {}) {
      const status = statuses.shift() ?? 200
      const key = new Headers(headers).get('idempotency-key') ?? undefined
      if (status === 200) await abortable(signal, () => post(body ?? url, key))
      return new Response(null, { status, headers: { 'retry-after': '30' } })
    },
  }
}

/** The chunks that a reader of a finished job keeps. */
export async function outputOf(mill: CrashMill, id: string): Promise<unknown[]> {
  let kept: FollowData[] = []
  for await (const event of mill.jobs.follow(id)) {
    if (event.type === 'data') kept.push(event)
    if (event.type === 'reset')
      kept = kept.filter(({ segment, index }) => segment !== event.segment || index < event.from)
  }
  return kept.map(({ data }) => data)
}

/** The handlers of a Nest provider. `args` is the source of its constructor's arguments. */
export async function providerHandlers(
  code: LoadedCode,
  name: string,
  args: string = '',
): Promise<Handlers<string>[]> {
  const provider = await code.execute<object>(undefined, `new ${name}(${args})`)
  return decoratedMethods(provider).map(({ addTo, method }) =>
    addTo(defineHandlers(), Reflect.get(provider, method).bind(provider)),
  )
}
