import { once } from 'node:events'
import { defineJob } from '../../../src/index.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'
import { failIf } from './case.ts'
import type { Case, Program } from './case.ts'

const other = defineJob('other')

/** A shutdown arrives during a request, and a second worker takes over. Returns the responses that were stored. */
function deploy(request: 'finishes' | 'is cut short', rewrite: 'after-grace' | 'throw'): Program {
  return async (isRewritten, logger) => {
    await using t = await setup({ logger })
    const ask = defineJob('ask')
    const stored: string[] = []
    let shutdown: Promise<unknown> | undefined
    let hasStarted = false
    const createWorker = () =>
      t.mill
        .worker()
        .handle(
          other,
          async (_, { number, signal }) => {
            if (number === 1) await (shutdown = once(signal, 'abort'))
            signal.throwIfAborted()
          },
          { abort: 'at-stop' },
        )
        .handle(
          ask,
          async (_, { signal }) => {
            hasStarted = true
            await shutdown
            if (isRewritten && rewrite === 'throw') signal.throwIfAborted()
            stored.push(request === 'is cut short' && signal.aborted ? 'half' : 'whole')
          },
          isRewritten && rewrite === 'after-grace' ? {} : { abort: 'at-stop' },
        )
    const worker = createWorker()
    await t.mill.enqueue(other)
    await worker.start()
    await until(() => shutdown !== undefined)
    const { id } = await t.mill.enqueue(ask)
    await until(() => hasStarted)
    await worker.stop()
    await createWorker().start()
    await t.mill.jobs.wait(id)
    return stored
  }
}

/** Returns whether the only slot is free ten seconds after a call has failed or hung. */
function outage(cause: 'backoff' | 'timeout' | 'step timeout'): Program {
  return async (isRewritten, logger) => {
    await using t = await manualSetup({ logger })
    const retry = { failures: 5, backoff: { type: 'fixed', base: '50s' } } as const
    const order = defineJob('order', {
      dedup: { key: 'a', scope: 'live' },
      retry,
      timeout: cause === 'timeout' ? '1s' : undefined,
      steps: {
        retry: cause === 'backoff' && !isRewritten ? retry : undefined,
        timeout: cause === 'step timeout' ? '1s' : undefined,
      },
    })
    const { id } = await t.mill.enqueue(order)
    const provider = new AbortController()
    let hasStarted = false
    await t.mill
      .worker({ concurrency: 1 })
      .handle(order, async (_, run) => {
        await run.step('charge', async (_key, { signal }) => {
          hasStarted = true
          if (cause !== 'backoff') await once(isRewritten ? signal : provider.signal, 'abort')
          failIf(true)
        })
      })
      .start()
    const isFree = async () => (await t.mill.jobs.get(id))?.state === 'pending'
    await until(() => hasStarted)
    if (cause === 'backoff') await until(async () => (await t.sql.query('table steps')).rowCount)
    t.clock.advance(1_000)
    if (isRewritten) await until(isFree)
    // Each read lets the worker receive its own responses.
    for (let second = 1; second < 10 && !(await isFree()); second += 1) t.clock.advance(1_000)
    const result = await isFree()
    provider.abort()
    return result
  }
}

/** Returns whether the second job of a key has completed five leases after the first run began. */
function slowKey(cause: 'hangs' | 'is long'): Program {
  return async (isRewritten, logger) => {
    await using t = await manualSetup({ logger })
    const timeout = cause === 'hangs' ? '20s' : '5m'
    const clear = defineJob('clear', { dedup: 'a', lease: '5s', ...(isRewritten && { timeout }) })
    const request = new AbortController()
    const first = await t.mill.enqueue(clear)
    let hasStarted = false
    using statements = watchStatements(t.schema)
    await t.mill
      .worker()
      .handle(clear, async (_, { id, signal }) => {
        hasStarted = true
        if (id === first.id) await once(AbortSignal.any([signal, request.signal]), 'abort')
      })
      .start()
    await until(() => hasStarted)
    const { id } = await t.mill.enqueue(clear)
    await until(() => statements.count('announce_rerun') > 0)
    for (let second = 0; second < 25; second += 1) {
      t.clock.advance(1_000)
      await statements.quiet(20)
    }
    if (cause === 'is long') request.abort()
    const isCompleted = async () => (await t.mill.jobs.get(id))?.state === 'completed'
    const result = await (isRewritten || cause === 'is long' ? until(isCompleted) : isCompleted())
    request.abort()
    return result
  }
}

export const WORKER_CASES: readonly Case[] = [
  ...(['hangs', 'is long'] as const).map((cause): Case => ({
    code: 'key-blocked',
    title: `a run that ${cause}`,
    advice: 'Give the kind a timeout',
    program: slowKey(cause),
    wrong: cause === 'is long',
    right: true,
  })),
  {
    code: 'return-after-abort',
    title: 'a request that finishes',
    advice: "remove abort: 'at-stop'",
    program: deploy('finishes', 'after-grace'),
    right: ['whole'],
  },
  ...(['after-grace', 'throw'] as const).map((advice): Case => ({
    code: 'return-after-abort',
    title: 'a stream that ends early',
    advice: advice === 'throw' ? advice : "remove abort: 'at-stop'",
    program: deploy('is cut short', advice),
    wrong: ['half'],
    right: ['whole'],
  })),
  ...(['backoff', 'timeout', 'step timeout'] as const).map((cause): Case => ({
    code: 'slots-blocked',
    title: `a ${cause}`,
    advice: cause === 'backoff' ? "use the kind's retry" : 'Pass the signal',
    program: outage(cause),
    wrong: false,
    right: true,
  })),
]
