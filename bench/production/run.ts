import type { TestServer } from '../../test/support/postgres-server.ts'
import { startProcess } from '../compare/child-process.ts'
import type { ChildResult } from '../compare/child-process.ts'
import { startRedis } from '../compare/redis-server.ts'
import { createPostgresStore } from '../compare/stores.ts'
import type { Store } from '../compare/stores.ts'
import { rotate } from '../compare/run.ts'
import { startSmallServer } from '../measured-server.ts'
import { serverCpuMs } from '../server-cpu.ts'
import { runTogether } from './barrier.ts'
import { divide } from './case.ts'
import type { Case, Sample, System, Variant } from './case.ts'
import { delayFlushes } from './flush-delay.ts'
import type { Contender, ProductionOptions } from './options.ts'
import { openRoute } from './route.ts'
import { splitSlices } from './soak.ts'

/** What the cases need of the server. Fifty workers take more than the default of connections. */
export const PRODUCTION_SETTINGS: Readonly<Record<string, string>> = {
  shared_preload_libraries: 'pg_stat_statements',
  max_connections: '700',
}

export interface Listener {
  sample(sample: Sample, seconds: number): void
  /** One measurement failed; the others continue. */
  failure(what: string, error: unknown): void
}

const at = (path: string): string => new URL(path, import.meta.url).href

const CLIENTS: Readonly<Record<System, string>> = {
  millrace: at('millrace-client.mjs'),
  'graphile-worker': at('../peers/graphile-worker-client.mjs'),
  'pg-boss': at('../peers/pg-boss-client.mjs'),
  bullmq: at('../peers/bullmq-client.mjs'),
}

const MIGRATE: Variant = { name: 'template', task: 'migrate', options: {} }

interface Step {
  readonly name: string
  readonly variant: Variant
  readonly contender: Contender
  readonly tasks: string
  /** Resolves when the other steps of a parallel round are prepared. */
  readonly ready?: () => Promise<void>
}

/** Each measurement has a new process, and a new database unless it shares a large one. */
export async function runProduction(
  server: TestServer,
  options: ProductionOptions,
  listener: Listener,
): Promise<readonly Sample[]> {
  const samples: Sample[] = []
  const largeStores = new Map<string, Store>()
  const templates = new Map<string, Store>()

  /** Copying a migrated database is faster than migrating each one. */
  async function templateFor(step: Step): Promise<Store | undefined> {
    const { name, system } = step.contender
    if (system !== 'millrace' || step.variant.task === MIGRATE.task) return undefined
    if (!templates.has(name)) {
      const store = await createPostgresStore(server)
      await measure(server, store, { ...step, variant: MIGRATE, tasks: at('tasks/index.mjs') })
      templates.set(name, store)
    }
    return templates.get(name)
  }

  async function take(step: Step): Promise<ChildResult> {
    const { variant, contender } = step
    if (variant.isLarge === true || variant.database !== undefined) {
      const key = `${contender.name}, ${variant.database ?? 'large'}`
      const store = largeStores.get(key) ?? (await createPostgresStore(server))
      largeStores.set(key, store)
      if (variant.isLarge !== true) return measure(server, store, step)
      const large = { ...variant, options: { ...variant.options, waiting: options.backlog } }
      return measure(server, store, { ...step, variant: large })
    }
    const store = await createPostgresStore(server, await templateFor(step))
    try {
      return await measure(server, store, step)
    } finally {
      await store.close()
    }
  }

  async function record(step: Step, run: () => Promise<ChildResult>): Promise<void> {
    const labels = { case: step.name, variant: step.variant.name, contender: step.contender.name }
    const start = performance.now()
    try {
      const sample = { ...labels, figures: await run() }
      samples.push(...(step.name === 'soak' ? splitSlices(sample) : [sample]))
      listener.sample(sample, (performance.now() - start) / 1_000)
    } catch (error) {
      listener.failure(Object.values(labels).join(', '), error)
    }
  }

  async function recordInTurn(steps: readonly Step[]): Promise<void> {
    for (const step of steps) await record(step, () => take(step))
  }

  /** A server's CPU time cannot be split by database, so each step has its own server. */
  async function recordTogether(steps: readonly Step[]): Promise<void> {
    const servers = new Map<Step, TestServer>()
    try {
      for (const step of steps) servers.set(step, await startSmallServer(PRODUCTION_SETTINGS))
      await runTogether([...servers], ([step, own], ready) =>
        record(step, () => measure(own, { url: own.url() }, { ...step, ready })),
      )
    } finally {
      await Promise.all([...servers.values()].map(discard))
    }
  }

  for (const each of options.cases) {
    for (const steps of roundsOf(each, options)) {
      if (each.isParallel === true) await recordTogether(steps)
      else await recordInTurn(steps)
    }
  }
  for (const store of [...largeStores.values(), ...templates.values()]) await store.close()
  return samples
}

/** Closes a server without waiting for its last checkpoint. */
async function discard(server: TestServer): Promise<void> {
  await server.stop('immediate')
  await server.close()
}

/** The contenders take turns, so that other load on the machine affects all of them. */
function roundsOf({ name, variants }: Case, options: ProductionOptions): Step[][] {
  const { contenders, rounds, tasks } = options
  const stepsIn = (round: number): Step[] =>
    variants
      .filter(({ isOnce }) => round === 0 || isOnce !== true)
      .flatMap((variant) => {
        const able = contenders.filter((contender) => {
          if (name === 'soak') return contender.name === 'millrace'
          if (round > 0 && variant.isSecondary === true && contender.name !== 'millrace')
            return false
          return canRun(contender, variant)
        })
        return rotate(able, round).map((contender) => ({ name, variant, contender, tasks }))
      })
  return Array.from({ length: rounds }, (_, round) => stepsIn(round))
}

export function canRun(contender: Contender, variant: Variant): boolean {
  const { name, system, lacksLimits, lacksAddJob } = contender
  if (variant.isCurrentOnly === true) return name === 'millrace'
  if (variant.isPeersOnly === true && system === 'millrace') return false
  if (lacksAddJob === true && variant.needsAddJob === true) return false
  if (system === 'millrace') return lacksLimits !== true || variant.needsLimits !== true
  return variant.isMillraceOnly !== true && (variant.peers === undefined || system in variant.peers)
}

async function measure(
  server: TestServer,
  store: Pick<Store, 'url'>,
  step: Step,
): Promise<ChildResult> {
  const { variant, contender } = step
  const { flushDelayMs } = variant
  const commitMs = flushDelayMs === undefined ? null : await delayFlushes(store.url, flushDelayMs)
  await using route = await openRoute(store.url, variant.route)
  await using redis = contender.system === 'bullmq' ? await startRedis() : undefined
  const values = {
    module: at('session.mjs'),
    taskModule: step.tasks,
    task: variant.task,
    url: route.url,
    options: {
      ...variant.options,
      ...variant.peers?.[contender.system],
      redisUrl: redis?.url,
      system: CLIENTS[contender.system],
      build: contender.build,
      directUrl: store.url,
    },
  }
  const readings: (number | null)[] = []
  const what = `${contender.name}, ${variant.task}`
  const child = startProcess({ what, values, execArgv: ['--expose-gc'] }, async (mark) => {
    if (mark === 'ready') await step.ready?.()
    else readings.push(serverCpuMs((redis ?? server).pid))
  })
  const { statementsTotal, bytesTotal, roundTripsTotal, nodeMs, remoteMs, ...figures } =
    await child.result
  const [begin = null, end = null] = readings
  const perJob = (total: number | null = null): number | null => divide(total, figures['jobs'] ?? 0)
  return {
    ...figures,
    ...(redis === undefined ? { statements: perJob(statementsTotal) } : { rows: null }),
    bytes: perJob(bytesTotal),
    serverMs: perJob(begin === null || end === null ? null : end - begin),
    nodeMs: perJob((nodeMs ?? 0) + (remoteMs ?? 0)),
    roundTrips: perJob(roundTripsTotal),
    roundTrip: route.roundTripMs,
    commitMs,
  }
}
