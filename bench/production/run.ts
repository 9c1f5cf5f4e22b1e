import type { TestServer } from '../../test/support/postgres-server.ts'
import { startProcess } from '../compare/child-process.ts'
import type { ChildResult } from '../compare/child-process.ts'
import { createPostgresStore } from '../compare/stores.ts'
import type { Store } from '../compare/stores.ts'
import { rotate } from '../compare/run.ts'
import { serverCpuMs } from '../server-cpu.ts'
import { divide } from './case.ts'
import type { Case, Sample, System, Variant } from './case.ts'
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
}

interface Step {
  readonly name: string
  readonly variant: Variant
  readonly contender: Contender
}

/** Each measurement has a new process, and a new database unless it needs the large one. */
export async function runProduction(
  server: TestServer,
  options: ProductionOptions,
  listener: Listener,
): Promise<readonly Sample[]> {
  const samples: Sample[] = []
  const largeStores = new Map<Contender, Store>()

  async function take(step: Step): Promise<ChildResult> {
    const { variant, contender } = step
    if (variant.isLarge === true) {
      const store = largeStores.get(contender) ?? (await createPostgresStore(server))
      largeStores.set(contender, store)
      const large = { ...variant, options: { ...variant.options, waiting: options.backlog } }
      return measure(server, store, { ...step, variant: large })
    }
    const store = await createPostgresStore(server)
    try {
      return await measure(server, store, step)
    } finally {
      await store.close()
    }
  }

  for (const step of options.cases.flatMap((each) => stepsOf(each, options))) {
    const labels = { case: step.name, variant: step.variant.name, contender: step.contender.name }
    const start = performance.now()
    try {
      const sample = { ...labels, figures: await take(step) }
      samples.push(...(step.name === 'soak' ? splitSlices(sample) : [sample]))
      listener.sample(sample, (performance.now() - start) / 1_000)
    } catch (error) {
      listener.failure(Object.values(labels).join(', '), error)
    }
  }
  for (const store of largeStores.values()) await store.close()
  return samples
}

/** The contenders take turns, so that other load on the machine affects all of them. */
function stepsOf({ name, variants }: Case, { contenders, rounds }: ProductionOptions): Step[] {
  const stepsIn = (round: number): Step[] =>
    variants
      .filter(({ isOnce }) => round === 0 || isOnce !== true)
      .flatMap((variant) => {
        const able = contenders.filter((contender) => {
          if (name === 'soak') return contender.name === 'millrace'
          return contender.system === 'millrace' || variant.isMillraceOnly !== true
        })
        return rotate(able, round).map((contender) => ({ name, variant, contender }))
      })
  return Array.from({ length: rounds }, (_, round) => stepsIn(round)).flat()
}

async function measure(server: TestServer, store: Store, step: Step): Promise<ChildResult> {
  const { variant, contender } = step
  await using route = await openRoute(store.url, variant.route)
  const values = {
    module: at('session.mjs'),
    taskModule: at('tasks/index.mjs'),
    task: variant.task,
    url: route.url,
    options: {
      ...variant.options,
      system: CLIENTS[contender.system],
      build: contender.build,
      directUrl: store.url,
    },
  }
  const readings: (number | null)[] = []
  const what = `${contender.name}, ${variant.task}`
  const child = startProcess({ what, values, execArgv: ['--expose-gc'] }, async () => {
    readings.push(serverCpuMs(server.pid))
  })
  const { statementsTotal, bytesTotal, nodeMs, remoteMs, ...figures } = await child.result
  const [begin = null, end = null] = readings
  const perJob = (total: number | null = null): number | null => divide(total, figures['jobs'] ?? 0)
  return {
    ...figures,
    statements: perJob(statementsTotal),
    bytes: perJob(bytesTotal),
    serverMs: perJob(begin === null || end === null ? null : end - begin),
    nodeMs: perJob((nodeMs ?? 0) + (remoteMs ?? 0)),
    roundTrip: route.roundTripMs,
  }
}
