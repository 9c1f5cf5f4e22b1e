import { Client } from 'pg'
import { until } from '../../support/until.ts'
import { formatSample, startLoad } from './load.ts'
import type { Load, LoadSample } from './load.ts'
import { atLeast, atMost, median } from '../ratio.ts'
import type { Gate } from '../ratio.ts'

/**
 * An open transaction retains every row that was deleted since it started, with its index entries.
 * One process enqueues jobs at a fixed rate and another runs them, first without such a transaction
 * and then with one. Neither the rate nor the claim time may suffer.
 *
 * The speed of a shared machine varies over time. The control is the same load at the same time on
 * another database, whose rows the transaction does not retain. The change of the load is then
 * compared with the change of the control.
 */
export interface SnapshotOptions {
  readonly baselineMs: number
  readonly heldMs: number
  /** The interval of the samples that are printed and that the gates compare. */
  readonly intervalMs: number
  /** Jobs per second; null: `share` of the measured maximum. */
  readonly rate: number | null
  readonly share: number
  /** How long the maximum rate is measured. */
  readonly calibrationMs: number
  /** Slots of the worker. */
  readonly concurrency: number
  /** Within this time of the release the backlog must be gone. */
  readonly releaseMs: number
  readonly print: (sample: string) => void
}

export interface SnapshotReport {
  readonly rate: number
  readonly held: Phases
  readonly control: Phases | null
  /** How long it took to drain the backlog. Null: it was not drained in time. */
  readonly caughtUpMs: number | null
  readonly gates: readonly Gate[]
}

export interface Phases {
  readonly before: readonly LoadSample[]
  readonly during: readonly LoadSample[]
}

/** On an empty database, and on another one for the control. */
export async function snapshot(
  urls: { readonly held: string; readonly control: string | null },
  options: SnapshotOptions,
): Promise<SnapshotReport> {
  const { print } = options
  await using held = await startLoad(urls.held, options)
  await using control = urls.control === null ? null : await startLoad(urls.control, options)
  const both = { held, control }
  const rate = options.rate ?? (await rateOf(both, options))
  print(`offered: ${rate} jobs/s${control === null ? '' : ' to each'}`)
  await settle(both, rate, options)

  const before = await collectSamples(both, options.baselineMs, { ...options, name: 'before' })
  const during = await withOpenSnapshot(urls.held, () =>
    collectSamples(both, options.heldMs, { ...options, name: 'held' }),
  )
  const caughtUpMs = await untilCaughtUp(held, rate, options.releaseMs)
  print(caughtUpMs === null ? 'released: a backlog stayed' : `released: gone in ${caughtUpMs} ms`)
  await collectSamples(both, options.intervalMs, { ...options, name: 'after' })
  await Promise.all([held.end(), control?.end()])
  const phases = phasesOf(before, during)
  return { ...phases, rate, caughtUpMs, gates: gatesOf(phases, { rate, caughtUpMs, options }) }
}

interface Both<T> {
  readonly held: T
  readonly control: T | null
}

/** Both at once: each gets half of the machine. */
async function rateOf({ held, control }: Both<Load>, options: SnapshotOptions): Promise<number> {
  const { calibrationMs, share, print } = options
  const maxRate = await Promise.all([
    held.maxRate(calibrationMs),
    control?.maxRate(calibrationMs) ?? Infinity,
  ])
  print(`max rate: ${maxRate.filter(Number.isFinite).map(Math.round).join(' and ')} jobs/s`)
  return Math.round(Math.min(...maxRate) * share)
}

/** Drains the jobs of the calibration, and lets the tables reach their steady size. */
async function settle(
  { held, control }: Both<Load>,
  rate: number,
  { intervalMs }: SnapshotOptions,
): Promise<void> {
  const loads = control === null ? [held] : [held, control]
  for (const each of loads) each.offer(rate)
  await until(() => loads.every((each) => each.waiting() < rate), { ms: 60_000 })
  await Promise.all(loads.map((each) => each.next(intervalMs)))
}

async function collectSamples(
  { held, control }: Both<Load>,
  ms: number,
  {
    name,
    intervalMs,
    print,
  }: Pick<SnapshotOptions, 'intervalMs' | 'print'> & { readonly name: string },
): Promise<readonly Both<LoadSample>[]> {
  const samples: Both<LoadSample>[] = []
  while (samples.length * intervalMs < ms) {
    const [own, other] = await Promise.all([
      held.next(intervalMs),
      control?.next(intervalMs) ?? null,
    ])
    samples.push({ held: own, control: other })
    print(formatSample(`${name} ${samples.length}`, own))
    if (other !== null) print(formatSample('  control', other))
  }
  return samples
}

/** Holds a transaction open that has an id and a snapshot. */
async function withOpenSnapshot<T>(url: string, work: () => Promise<T>): Promise<T> {
  const holder = new Client({ connectionString: url })
  await holder.connect()
  try {
    await holder.query('begin isolation level repeatable read')
    await holder.query('select pg_current_xact_id(), count(*) from millrace.ready')
    return await work()
  } finally {
    await holder.end()
  }
}

async function untilCaughtUp(load: Load, rate: number, ms: number): Promise<number | null> {
  const began = performance.now()
  // At a steady rate some jobs always wait: one second's worth is not a backlog.
  const isGone = (): boolean => load.waiting() < rate
  return until(isGone, { ms }).then(
    () => Math.round(performance.now() - began),
    () => null,
  )
}

function phasesOf(
  before: readonly Both<LoadSample>[],
  during: readonly Both<LoadSample>[],
): Both<Phases> {
  const controls = (lines: readonly Both<LoadSample>[]): readonly LoadSample[] =>
    lines.flatMap(({ control }) => control ?? [])
  const hasControl = before.some(({ control }) => control !== null)
  return {
    held: { before: before.map(({ held }) => held), during: during.map(({ held }) => held) },
    control: hasControl ? { before: controls(before), during: controls(during) } : null,
  }
}

function gatesOf(
  { held, control }: Both<Phases>,
  details: Pick<SnapshotReport, 'rate' | 'caughtUpMs'> & { readonly options: SnapshotOptions },
): readonly Gate[] {
  const { releaseMs } = details.options
  // Catching up does not count as being faster than the producer.
  const speed: Measure = ({ perSecond }) => Math.min(perSecond, details.rate)
  const change = (measure: Measure, share: number): number =>
    changeOf(held, measure, share) / (control === null ? 1 : changeOf(control, measure, share))
  const gone = (details.caughtUpMs ?? Number.POSITIVE_INFINITY) / releaseMs
  return [
    atLeast(0.9, 'jobs/s beside a held snapshot to jobs/s without', change(speed, 1)),
    atLeast(0.9, 'the same, the last quarter of the time', change(speed, LAST)),
    atMost(1.5, 'claim p50 beside a held snapshot to without', change(claim, 1)),
    atMost(1.5, 'the same, the last quarter of the time', change(claim, LAST)),
    atMost(1, `time until the backlog is gone, in ${releaseMs / 1_000} s`, gone),
  ]
}

// Dead rows accumulate, so the end is the worst part.
const LAST = 0.25

type Measure = (sample: LoadSample) => number

function claim({ claims }: LoadSample): number {
  return claims.p50
}

function changeOf({ before, during }: Phases, measure: Measure, share: number): number {
  const end = during.slice(-Math.ceil(during.length * share))
  return median(end.map(measure)) / median(before.map(measure))
}
