import type { TestServer } from '../../test/support/postgres-server.ts'
import { contenderIn, contenderName } from './contenders.ts'
import type { Contender } from './contenders.ts'
import type { CompareOptions, Part } from './options.ts'
import { contendersOf, isLong, isShort } from './parts.ts'
import { measureDrain } from './phases/drain.ts'
import type { DrainSize } from './phases/drain.ts'
import { measureEnqueue } from './phases/enqueue.ts'
import { measureIdle } from './phases/idle.ts'
import { measureLatency } from './phases/latency.ts'
import { measureLock, measureTests } from './phases/own.ts'
import { measureStart } from './phases/start.ts'
import { measureSteady } from './phases/steady.ts'
import { medianOf } from './samples.ts'
import type { Figures, Phase, Sample } from './samples.ts'

export interface Listener {
  sample(sample: Sample): void
  /** One measurement failed; the others continue. */
  failure(what: string, error: unknown): void
}

/**
 * The contenders take turns within each part, A B C D A B C D, so that other load on the
 * machine affects all of them. Parts of minutes come once, after the rounds, whose medians give
 * them their rates.
 */
export async function runComparison(
  server: TestServer,
  options: CompareOptions,
  listener: Listener,
): Promise<readonly Sample[]> {
  const samples: Sample[] = []
  async function measurePart(part: Part, contender: Contender): Promise<void> {
    try {
      const measured = await measure({ server, options, samples }, part, contender)
      samples.push(...measured)
      for (const sample of measured) listener.sample(sample)
    } catch (error) {
      listener.failure(`${part}: ${contenderName(contender)}`, error)
    }
  }
  for (let round = 0; round < options.rounds; round += 1) {
    for (const part of options.parts.filter(isShort)) {
      for (const each of rotate(contendersOf(part, options), round)) await measurePart(part, each)
    }
  }
  for (const part of options.parts.filter(isLong)) {
    for (const each of contendersOf(part, options)) await measurePart(part, each)
  }
  return samples
}

/** Each round begins with another contender. */
export function rotate<T>(all: readonly T[], round: number): readonly T[] {
  const first = all.length === 0 ? 0 : round % all.length
  return [...all.slice(first), ...all.slice(0, first)]
}

interface Comparison {
  readonly server: TestServer
  readonly options: CompareOptions
  readonly samples: readonly Sample[]
}

async function measure(
  comparison: Comparison,
  part: Part,
  contender: Contender,
): Promise<readonly Sample[]> {
  const name = contenderName(contender)
  const one = (phase: Phase, figures: Figures): readonly Sample[] => [
    { phase, contender: name, figures },
  ]
  const { server, options } = comparison
  const { jobs } = options
  switch (part) {
    case 'enqueue': {
      const measured = await measureEnqueue(server, contender, jobs)
      return measured.flatMap(({ phase, figures }) => one(phase, figures))
    }
    case 'drain':
      return one('drain', await measureDrain(server, contender, allOf(jobs)))
    case 'realistic':
      return one('drain realistic', await measureDrain(server, contender, realisticOf(jobs)))
    case 'keyed':
      return one('drain keyed', await measureDrain(server, contender, keyedOf(jobs)))
    case 'start':
      return one('start', await measureStart(server, contender))
    case 'lock':
      return one('lock', await measureLock(server, contender))
    case 'tests':
      return [
        ...one('test', await measureTests(server, contender, 'millTests')),
        ...one('crash case', await measureTests(server, contender, 'crashCases')),
      ]
    case 'lean':
      return one('drain lean', await measureDrain(server, contender, allOf(jobs)))
    case 'defaults':
      return one('drain defaults', await measureDrain(server, contender, defaultsOf(jobs)))
    case 'latency':
      return one('latency', await measureLatency(server, contender, latencyJobs(jobs)))
    case 'steady':
      return one(
        'steady',
        await measureSteady(server, contender, loadOf(comparison, contender, false)),
      )
    case 'snapshot':
      return one(
        'snapshot',
        await measureSteady(server, contender, loadOf(comparison, contender, true)),
      )
    case 'backlog':
      return one('backlog', await measureDrain(server, contender, backlogOf(options)))
    case 'idle':
      return one('idle', await measureIdle(contender, options.idleSeconds))
  }
}

const LIMIT_MS = 300_000
// With some defaults a job runs every two seconds, so their rate is known after a few jobs.
const DEFAULTS_LIMIT_MS = 15_000
const LATENCY_JOBS = 1_000

// A worker lives for days, and V8 compiles it in its first seconds.
const WARM_UP_SHARE = 1

function allOf(jobs: number): DrainSize {
  const warmUp = Math.floor(jobs * WARM_UP_SHARE)
  return { waiting: jobs + warmUp, warmUp, drained: jobs, limitMs: LIMIT_MS }
}

// Half as many, because the producer holds them all in memory.
const realisticOf = (jobs: number): DrainSize => ({
  ...allOf(Math.ceil(jobs / 2)),
  shape: 'realistic',
})
const keyedOf = (jobs: number): DrainSize => ({ ...allOf(jobs), shape: 'keyed' })

const defaultsOf = (jobs: number): DrainSize => ({
  waiting: jobs,
  warmUp: 0,
  drained: jobs,
  limitMs: DEFAULTS_LIMIT_MS,
})

function backlogOf({ backlog, jobs }: CompareOptions): DrainSize {
  const size = allOf(Math.min(backlog, jobs))
  return { ...size, waiting: Math.max(backlog, size.waiting) }
}

const latencyJobs = (jobs: number): number => Math.min(LATENCY_JOBS, jobs)

export const SHARE = 0.7

/**
 * Seventy per cent of the rate at which a contender can enqueue and run jobs at once. Both share the
 * machine, so a job costs the time of both.
 */
function loadOf({ options, samples }: Comparison, { system }: Contender, isHeld: boolean) {
  const contender = contenderIn(system, 'best')
  const drain = medianOf(samples, { phase: 'drain', contender }, 'rate')
  const bulk = medianOf(samples, { phase: 'bulk', contender }, 'rate')
  const durationMs = options.minutes * 60_000
  if (options.rate !== null) return { rate: options.rate, durationMs, isHeld }
  if (drain === null || bulk === null) {
    throw new Error(
      `the rate of ${system} is not known: add enqueue and drain to --only, or pass --rate`,
    )
  }
  return { rate: Math.floor((SHARE * drain * bulk) / (drain + bulk)), durationMs, isHeld }
}
