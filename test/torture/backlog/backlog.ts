import { open } from 'millrace'
import type { Mill } from 'millrace'
import { Client } from 'pg'
import { fillBacklog, setStatistics } from './fill.ts'
import type { BacklogSizes, Statistics } from './fill.ts'
import { atMost, median } from '../ratio.ts'
import type { Gate } from '../ratio.ts'
import { stepKind, stepWorker } from './step-worker.ts'
import type { StepWorkerOptions } from './step-worker.ts'
import type { StatementTime } from '../load/statement-times.ts'

/**
 * Compares the cost of a claim in a database with millions of irrelevant rows and in an almost
 * empty one. Two namespaces of one database have a worker each. They claim alternately, so that
 * noise on the machine affects both.
 */
export interface BacklogOptions extends BacklogSizes {
  /** Claims of each worker, for each variant. */
  readonly steps: number
  /** Rows per claim. */
  readonly slots: number
  readonly print: (line: string) => void
}

export interface BacklogReport {
  readonly variants: readonly BacklogVariant[]
  readonly gates: readonly Gate[]
}

export interface BacklogVariant {
  readonly statistics: Statistics
  readonly fairness: 'strict' | 'rotate'
  readonly small: ClaimCost
  readonly full: ClaimCost
}

/** Milliseconds. */
export interface ClaimCost {
  /** The total time of the claim statements in each step. */
  readonly claims: readonly number[]
  /** Rows that were claimed in all steps. */
  readonly rows: number
  /** The first claim of all, which scans all rows before the due ones. */
  readonly first: number
  /** The other statements on the claim connection: queries for priorities and for the next due time. */
  readonly probes: readonly StatementTime[]
  /** Entries of the claim index that were read in all, also by first claims and by scans from the start. */
  readonly entries: number
}

const SMALL_SIZES: BacklogSizes = { ready: 1_000, future: 0, finished: 0, unknown: 0 }
const MAX_RATIO = 1.5

/** On an empty database, which only these workers use. */
export async function backlog(url: string, options: BacklogOptions): Promise<BacklogReport> {
  const { print } = options
  const sql = new Client({ connectionString: url })
  await sql.connect()
  try {
    await fill(url, sql, options)
    const variants: BacklogVariant[] = []
    for (const statistics of ['stale', 'fresh', 'missing'] as const) {
      for (const schema of ['small', 'full']) await setStatistics(sql, schema, statistics)
      for (const fairness of ['strict', 'rotate'] as const) {
        const costs = await measureAlternately(url, sql, { ...options, fairness })
        const variant = { statistics, fairness, ...costs }
        print(variantText(variant))
        variants.push(variant)
      }
    }
    return { variants, gates: variants.map(gateOf) }
  } finally {
    await sql.end()
  }
}

async function fill(url: string, sql: Client, options: BacklogOptions): Promise<void> {
  const began = performance.now()
  for (const [schema, sizes] of [
    ['small', SMALL_SIZES],
    ['full', options],
  ] as const) {
    await (await open(url, { schema, migrate: 'auto', logger: false })).close()
    await fillBacklog(sql, schema, sizes)
  }
  // The first change of a page after a checkpoint logs the whole page. No checkpoint must start
  // during the measurement.
  await sql.query('checkpoint')
  options.print(`filled in ${Math.round((performance.now() - began) / 1_000)} s`)
}

interface Pair<T> {
  readonly small: T
  readonly full: T
}

async function measureAlternately(
  url: string,
  sql: Client,
  options: Omit<StepWorkerOptions, 'schema'> & { readonly steps: number },
): Promise<Pair<ClaimCost>> {
  const small = await measured(url, sql, { ...options, schema: 'small' })
  const full = await measured(url, sql, { ...options, schema: 'full' })
  for (let step = 0; step < options.steps; step += 1) {
    // The order alternates.
    for (const each of step % 2 === 0 ? [small, full] : [full, small]) await each.step()
  }
  return { small: await small.cost(), full: await full.cost() }
}

interface Measured {
  step(): Promise<void>
  /** Stops the worker and returns its costs. */
  cost(): Promise<ClaimCost>
}

async function measured(url: string, sql: Client, options: StepWorkerOptions): Promise<Measured> {
  const { schema } = options
  const before = await entriesRead(sql, schema)
  const mill = await open(url, { schema, logger: false })
  // The first claim also gets new jobs, so that the backlog stays the same.
  await enqueueSteps(mill, options.slots)
  const worker = await stepWorker(mill, options)
  const claims: number[] = []
  const probes: StatementTime[] = []
  let rows = 0
  return {
    async step() {
      await enqueueSteps(mill, options.slots)
      const sent = await worker.step()
      const own = sent.filter(isClaim)
      claims.push(sum(own.map(({ ms }) => ms)))
      rows += sum(own.map((each) => each.rows))
      probes.push(...sent.filter((each) => !isClaim(each)))
    },
    async cost() {
      const first = sum(worker.first.filter(isClaim).map(({ ms }) => ms))
      await worker.stop()
      // Sessions report their statistics when they end.
      await mill.close()
      const entries = (await entriesRead(sql, schema)) - before
      return { claims, rows, first, probes, entries }
    },
  }
}

async function entriesRead(sql: Client, schema: string): Promise<number> {
  const { rows } = await sql.query<{ entries: number }>(
    `select idx_tup_read::float8 as entries
     from pg_stat_user_indexes
     where schemaname = $1 and indexrelname = 'ready_claim'`,
    [schema],
  )
  return rows[0]?.entries ?? Number.NaN
}

async function enqueueSteps(mill: Mill, count: number): Promise<void> {
  const inputs = Array.from({ length: count }, (_, number) => ({ number }))
  const low = Math.floor(count / 5)
  await mill.enqueueMany(stepKind, inputs.slice(low))
  await mill.enqueueMany(stepKind, inputs.slice(0, low), { priority: 'low' })
}

function isClaim({ statement }: StatementTime): boolean {
  return statement.startsWith('claim_')
}

function variantText({ statistics, fairness, small, full }: BacklogVariant): string {
  const ratio = median(full.claims) / median(small.claims)
  return `${statistics} statistics, ${fairness}: full ${costText(full)}, almost empty ${costText(small)}, ratio ${ratio.toFixed(2)}`
}

function costText({ claims, first, probes, rows, entries }: ClaimCost): string {
  const each = Math.round(entries / rows)
  return `${ms(median(claims))} (first ${ms(first)}; ${formatProbes(probes)}; ${each} entries per row)`
}

function formatProbes(probes: readonly StatementTime[]): string {
  const names = [...new Set(probes.map(({ statement }) => statement))]
  const texts = names.map((name) => {
    const times = probes.filter(({ statement }) => statement === name).map((each) => each.ms)
    return `${times.length} ${name} of ${ms(median(times))}`
  })
  return texts.join(', ') || 'no other statements'
}

function gateOf({ statistics, fairness, small, full }: BacklogVariant): Gate {
  const what = `claim time with a backlog, ${statistics} statistics, ${fairness}`
  return atMost(MAX_RATIO, what, median(full.claims) / median(small.claims))
}

function ms(value: number): string {
  return `${value.toFixed(2)} ms`
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
