import { readFileSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { parseCheckout, parseCount, parseChoices, parsePositive } from '../compare/options.ts'
import { BEFORE } from './case.ts'
import type { Case, System } from './case.ts'
import { CASES } from './cases.ts'
import { parseFlushDelay } from './flush-delay.ts'
import { HOSTED_CASES, HOT_PATHS_CASE } from './hosted-cases.ts'
import { EMPTY_JOBS_CASE, KEYED_COMMITS_CASE, ONE_KEY_CASE } from './key-cases.ts'
import { lowRateCases } from './low-rate-cases.ts'
import { poolerCases } from './pooler-cases.ts'
import { createSoakCase } from './soak.ts'

export interface ProductionOptions {
  readonly cases: readonly Case[]
  readonly contenders: readonly Contender[]
  readonly rounds: number
  readonly backlog: number
  readonly json: boolean
  /** The URL of the module that exports the tasks. */
  readonly tasks: string
  /** For the head of the report. */
  readonly sizes: string
  /** What a reader must know to judge the tables. */
  readonly notes: string
}

export interface Contender {
  readonly name: string
  readonly system: System
  /** What a client of Millrace imports. */
  readonly build: string
  /** A build from before groups and limits. */
  readonly lacksLimits?: boolean
  /** A build from before published kinds and `add_job`. */
  readonly lacksAddJob?: boolean
}

const SYSTEMS: readonly System[] = ['millrace', 'graphile-worker', 'pg-boss']
const DEFAULT_CASES = [...CASES, ...HOSTED_CASES]
const NAMES = DEFAULT_CASES.map(({ name }) => name)
const GROUPS: Readonly<Record<string, readonly Case[]>> = {
  hosted: HOSTED_CASES,
  'low-rates': lowRateCases(1),
  pooler: poolerCases(1),
}

export const PRODUCTION_USAGE: string = `usage: npm run bench -- production [options]    keys, caps, transactions, many workers and round trips

  --only <name,name>      of the cases below (those up to cold-start); hosted selects commits to cold-start, low-rates quiet and steady, pooler pooler-*
  --variant <text>        only the variants whose name contains it; repeat it for more (all)
  --peers <name,name>     of ${SYSTEMS.join(', ')} (all)
  --before <path>         a built checkout, which runs as "${BEFORE}"; repeat it for more builds
  --flush-delay <ms>      added to each WAL flush in all cases (2 in commits, 5 in keyed-commits, otherwise 0)
  --rounds <n>            medians are shown (3)
  --backlog <n>           waiting jobs in keyed-backlog and delayed (1000000)
  --minutes <n>           how long soak lasts (20), and each window of the low rates, pooler-groups and pooler-cost (1)
  --json                  every sample and goal as one JSON document

${createCases()
  .map(({ name, title }) => `  ${name.padEnd(24)}${title}`)
  .join('\n')}
`

export function productionOptions(args: readonly string[]): ProductionOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: 'string', default: NAMES.join(',') },
      variant: { type: 'string', multiple: true },
      peers: { type: 'string', default: SYSTEMS.join(',') },
      before: { type: 'string', multiple: true },
      'flush-delay': { type: 'string' },
      rounds: { type: 'string', default: '3' },
      backlog: { type: 'string', default: '1000000' },
      minutes: { type: 'string' },
      json: { type: 'boolean', default: false },
    },
  })
  const all = createCases(
    values.minutes === undefined ? undefined : parsePositive('--minutes', values.minutes),
  )
  const choices = [...all.map(({ name }) => name), ...Object.keys(GROUPS)]
  const only = new Set(
    parseChoices('--only', values.only, choices).flatMap(
      (choice) => GROUPS[choice]?.map(({ name }) => name) ?? choice,
    ),
  )
  const systems = parseChoices('--peers', values.peers, SYSTEMS)
  const backlog = parseCount('--backlog', values.backlog)
  const selected = all.filter(({ name }) => only.has(name))
  const cases = values.variant === undefined ? selected : withVariants(selected, values.variant)
  const delay = values['flush-delay']
  return {
    cases: delay === undefined ? cases : withFlushDelay(cases, parseFlushDelay(delay)),
    contenders: contendersOf(systems, values.before),
    rounds: parseCount('--rounds', values.rounds),
    backlog,
    json: values.json,
    tasks: new URL('tasks/index.mjs', import.meta.url).href,
    sizes: `backlog: ${backlog} jobs; flush delay: ${delay === undefined ? 'default' : `${delay} ms`}`,
    notes: NOTES,
  }
}

function createCases(minutes?: number): readonly Case[] {
  return [
    ...DEFAULT_CASES,
    HOT_PATHS_CASE,
    KEYED_COMMITS_CASE,
    ONE_KEY_CASE,
    EMPTY_JOBS_CASE,
    ...lowRateCases(minutes ?? 1),
    ...poolerCases(minutes ?? 1),
    createSoakCase(minutes ?? 20),
  ]
}

function withVariants(cases: readonly Case[], texts: readonly string[]): Case[] {
  const names = cases.flatMap(({ variants }) => variants.map(({ name }) => name))
  const unknown = texts.find((text) => !names.some((name) => name.includes(text)))
  if (unknown !== undefined) {
    throw new RangeError(`--variant got "${unknown}": expected a part of "${names.join('", "')}"`)
  }
  return cases
    .map((each) => ({
      ...each,
      variants: each.variants.filter(({ name }) => texts.some((text) => name.includes(text))),
    }))
    .filter(({ variants }) => variants.length > 0)
}

function withFlushDelay(cases: readonly Case[], flushDelayMs: number): Case[] {
  return cases.map((each) => ({
    ...each,
    variants: each.variants.map((variant) => ({ ...variant, flushDelayMs })),
  }))
}

export function contendersOf(
  systems: readonly System[],
  before: readonly string[] = [],
): Contender[] {
  return [
    ...before.map((path, index) =>
      contenderAt(path, index === 0 ? BEFORE : `millrace ${basename(path)}`),
    ),
    ...systems.map((system) => ({ name: system, system, build: 'millrace' })),
  ]
}

function contenderAt(checkout: string, name: string): Contender {
  const entry = resolve(parseCheckout(checkout), 'dist/index.js')
  const lacksLimits = !readFileSync(entry, 'utf8').includes('RateLimited')
  const lacksAddJob = !readFileSync(entry.replace(/js$/, 'd.ts'), 'utf8').includes('KindRecord')
  return {
    name,
    system: 'millrace',
    build: pathToFileURL(entry).href,
    lacksLimits,
    lacksAddJob,
  }
}

const NOTES = `### How it was measured

- Statements, rows, bytes and CPU are per job, and include the producer where one runs. Statements are the top-level calls in pg_stat_statements, BEGIN and COMMIT included.
- Rows read are index entries and rows of sequential scans. Backends report them late, so they cover the whole life of the clients, start and warm-up included, divided by all jobs of that time.
- Bytes and connections are counted at the sockets of the clients. There is a proxy only where a round trip is named; it shares the cores with the server and the clients.
- The workers of a case share one process, each with its own client. Windows last a few seconds, so Node's CPU includes compilation.
- Jobs at a fixed rate do not wait for each other. A system that cannot keep up claims them in batches, which lowers its cost per job: see its p50.
- Variants that mostly wait run once: user-sql, connections, frozen workers, the idle worker, idle-groups without groups, and soak. So does migrate, which is a count. The peers and earlier builds also run these once: the baselines no job, no groups, no line and 4 workers, and the variants of commits that no peer has. In connections the costs include the idle time.
- graphile-worker has no caps per kind. In front of a backlog it has a local queue of 500 jobs and batches completions; pg-boss fetches 20 jobs for each slot. Their transactions there do not include the completion of the job, except for pg-boss in run-transaction.
- The flush delay is commit_delay with commit_siblings = 0. In commits, a job is one transaction. Round trips are counted at the sockets, TCP handshake and login included; pipelined statements count once.
- In quiet, steady, pooler-groups and pooler-cost, all measurements of a round run at once. Each has its own server, with 128 MB of shared buffers and no huge pages. The costs of the idle worker are per minute. Server memory is that of the clients' backends at the end, without shared buffers.
- A duplicate key replaces the waiting job in Millrace and graphile-worker; pg-boss drops the call. In keyed-commits, a duplicate has the same effect in all systems, which is checked.`
