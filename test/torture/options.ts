import { parseArgs } from 'node:util'

export const USAGE = `usage: npm run torture -- [scenario …] [options]

combined (default): generated kinds and events, checked against docs/guide/guarantees.md

  --strength <n>    2 covers every pair of features and events, 3 every triple (2)
  --seed <n>        which combinations, and the order of events in a simulation (from the clock)
  --time <mode>     simulated, real, or mixed: only pinned and scripted trials are real
                    (mixed; with another topology than single: real)
  --minutes <n>     how long, continuing with the next seeds (until one seed is covered)
  --only <features> one combination, such as event=kill,dedup=live; can be repeated
  --shrink <n>      for how many rules a failure is shrunk; 0 turns that off (3)
  --bail            starts no further trials after a violation
  --build <folder>  tests another built checkout (this one)
  --topology <name> single: one server; fleet: four members on two servers, of which one crashes;
                    citus: a cluster with node crashes, drains and rebalances;
                    distributed: the same with distributed namespaces, which also move (single)
  --outage <s>      how long a crashed server stays down (fleet: 60, others: 3)
  --control         with distributed: removes the fence, and passes only if work is lost or doubled

processes: workers and producers in separate processes, with faults of every kind

  --minutes <n>     how long to inject faults (5)
  --seed <n>        what happens, in which order (from the clock)
  --workers <n>     worker processes (3)
  --rate <n>        jobs per second (300)
  --lease <ms>      how long a lease lasts (3000)

lifecycle: random actions on a mill and on a model of it, compared after each

  --sequences <n>   how many (2000)
  --seed <n>        which actions (from the clock)

schedules: a virtual day of schedules, ten workers in five processes that are killed

  --hours <n>       how much of it (24)
  --kills <n>       how many (60)
  --seed <n>        when (from the clock)

streams: ten publishers whose transactions commit in any order, and six consumers killed at random

  --minutes <n>     how long (5)
  --seed <n>        what happens (from the clock)

workflows: random workflows against a model and orders against a ledger, while workers and senders are killed, frozen and shut down

  --minutes <n>     how long (10)
  --workers <n>     worker processes, beside two senders (3)
  --rate <n>        workflows a second (10)
  --orders <n>      orders a second, and as many signals to long-lived jobs (4)
  --seed <n>        which workflows, and which faults (from the clock)

limits: workers with different kinds in limited queues are killed, frozen and restarted, while limits
change and groups are paused and held, beside an old snapshot

  --minutes <n>     how long (10)
  --seed <n>        which jobs, limits and faults (from the clock)

migrations: from each earlier version of the tables, while workers of that version run

  --workers <n>     processes of each version, with one producer fewer (3)
  --rate <n>        jobs per second of each producer (500)
  --jobs <n>        ended before, and by each version beside the other (5000)
  --lease <ms>      how long a lease lasts (3000)
  --seed <n>        which jobs are enqueued (from the clock)

rollout: from each release to this version and back, under load

  --jobs <n>        finished by each version in each phase (300)
  --seed <n>        which jobs and workflows (from the clock)

failover: a primary and a synchronous standby under one URL, killed and promoted in turn, under load

  --kills <n>       how many (5)
  --lease <ms>      how long a lease lasts (3000)
  --seed <n>        which jobs are enqueued (from the clock)
  --hang            the primary is stopped, like an unreachable host
  --control         the standby is asynchronous and lags: the checker must detect lost writes

chaos: processes killed and stopped, wrong clocks, broken and slow networks, connections refused with
the errors of servers and poolers, a restarted, read-only or slow server, locked tables, exhausted
connection limits and a full notification queue, all at the same time; checks the results and
measures how soon work resumes

  --minutes <n>     how long (10)
  --workers <n>     worker processes, beside two producers (3)
  --connections <n> the connection budget of each process (none)
  --seed <n>        what happens, in which order (from the clock)

backlog: the cost of a claim with millions of irrelevant rows, compared with an almost empty database

  --jobs <n>        ready, due later at better priorities, and finished, each; a fifth of unknown kinds (1000000)
  --steps <n>       claims for each variant (100)
  --slots <n>       rows per claim (50)

snapshot: a fixed rate beside a transaction that is held open, compared with the same rate without

  --minutes <n>     how long it is held (20)
  --baseline <n>    minutes without it, before (3)
  --every <s>       seconds between two lines (60)
  --rate <n>        jobs per second (a share of the measured maximum)
  --share <n>       that share (0.6)
  --slots <n>       of the worker (100)
  --control         the same load at the same time on a database without it, and compared with it:
                    for shared machines

scale: several worker processes draining a backlog, compared with one

  --jobs <n>        in each drain (500000)
  --rounds <n>      of both sizes (5)
  --workers <n>     processes to compare with one (4)
  --slots <n>       of each process (100)

dashboard: how long the database works for each page of the dashboard, and for fifty viewers

  --jobs <n>        in the database (5000000)
  --rounds <n>      how often each page is read (20)
  --minutes <n>     how long the viewers poll (1)

Exits 1 when something was lost, doubled or run twice at once, or a gate failed.
`

const OPTIONS = {
  help: { type: 'boolean', default: false },
  control: { type: 'boolean', default: false },
  bail: { type: 'boolean', default: false },
  hang: { type: 'boolean', default: false },
  only: { type: 'string', multiple: true },
  build: { type: 'string' },
  topology: { type: 'string' },
  time: { type: 'string' },
  outage: { type: 'string' },
  strength: { type: 'string' },
  shrink: { type: 'string' },
  minutes: { type: 'string' },
  seed: { type: 'string' },
  workers: { type: 'string' },
  connections: { type: 'string' },
  rate: { type: 'string' },
  orders: { type: 'string' },
  lease: { type: 'string' },
  sequences: { type: 'string' },
  kills: { type: 'string' },
  hours: { type: 'string' },
  jobs: { type: 'string' },
  steps: { type: 'string' },
  slots: { type: 'string' },
  baseline: { type: 'string' },
  every: { type: 'string' },
  share: { type: 'string' },
  rounds: { type: 'string' },
} as const

/** An option with a non-negative number. Its default depends on the scenario. */
export type NumberOption = Exclude<
  keyof typeof OPTIONS,
  'help' | 'control' | 'hang' | 'bail' | 'only' | 'build' | 'topology' | 'time'
>

export interface TortureArgs {
  /** In the order given. */
  readonly scenarios: readonly string[]
  readonly isHelp: boolean
  readonly hasControl: boolean
  readonly isHung: boolean
  readonly bails: boolean
  readonly only: readonly string[]
  readonly build: string | undefined
  readonly topology: string | undefined
  readonly time: string | undefined
  number<Fallback>(option: NumberOption, fallback: Fallback): number | Fallback
}

/** Throws for an option that is unknown or not a number. */
export function parseTortureArgs(argv: readonly string[]): TortureArgs {
  const { values, positionals } = parseArgs({
    args: [...argv],
    allowPositionals: true,
    options: OPTIONS,
  })
  return {
    scenarios: positionals.length === 0 ? ['combined'] : positionals,
    isHelp: values.help,
    hasControl: values.control,
    isHung: values.hang,
    bails: values.bail,
    only: values.only ?? [],
    build: values.build,
    topology: values.topology,
    time: values.time,
    number(option, fallback) {
      const raw = values[option]
      return raw === undefined ? fallback : parseNumber(option, raw)
    },
  }
}

function parseNumber(option: NumberOption, raw: string): number {
  const value = Number(raw)
  if (Number.isFinite(value) && value >= 0) return value
  throw new RangeError(`--${option} got "${raw}": expected a non-negative number`)
}
