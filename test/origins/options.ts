import { defineJob, typed } from 'millrace'

/** An option of a kind, and how to see it in a job. Inputs are numbers. */
export interface OptionCase {
  readonly name: string
  /** The options of the kind, for a constant value and for a function. */
  readonly constant: object
  readonly computed?: object
  /** SQL over `jobs j` and `ready r`: true if the job has what the kind declares for `INPUT`. */
  readonly isApplied: string
  /** A warning or an error counts only if it matches. */
  readonly mention: RegExp
}

export const INPUT = 2
/** The input of the job that is copied or restarted. */
export const OLD_INPUT = 1
/** The input of the job that is waiting when `merge` is tested. */
export const WAITING_INPUT = 100

const limits = { rate: { limit: 1_000, per: '1s' }, perGroup: { concurrency: 10 } }
const limited = { queue: 'default', limits }

function option(
  name: string,
  from: (input: number) => unknown,
  isApplied: string,
  others = {},
): OptionCase {
  return {
    name,
    constant: { ...others, [name]: from(INPUT) },
    computed: { ...others, [name]: from },
    isApplied,
    mention: new RegExp(`\\b${name}`),
  }
}

const stored = (options: object): string => `j.options::jsonb @> '${JSON.stringify(options)}'`

function hook(name: string): OptionCase {
  return {
    name,
    constant: { [name]: defineJob('report', { input: typed<unknown>() }) },
    isApplied: stored({ [name]: { kind: 'report' } }),
    mention: new RegExp(`${name}|hook`),
  }
}

type Side = { readonly input: number }

export const OPTIONS: readonly OptionCase[] = [
  { ...option('queue', (n) => `q${n}`, `r.queue = 'q2'`), constant: { queue: 'q2', limits } },
  option('group', (n) => `g${n}`, `r.queue like 'default_g2'`, limited),
  option('cost', (n) => n, stored({ cost: 2 }), limited),
  option('priority', (n) => n, 'r.priority = 2'),
  option(
    'retry',
    (n) => ({ failures: 3 - n, crashes: 3 - n }),
    stored({ failures: 1, crashes: 1 }),
  ),
  option('lease', (n) => `${n}m`, 'r.lease_ms = 120000'),
  option('timeout', (n) => `${n}m`, stored({ timeoutMs: 120_000 })),
  option('expires', (n) => `${n}d`, `r.expires_at - now() between '47 hours' and '49 hours'`),
  option('keep', (n) => ({ dead: `${n}m` }), stored({ keep: { dead: 120_000 } })),
  hook('whenDead'),
  hook('whenCancelled'),
  option('dedup', (n) => `key ${n}`, `r.dedup_key = 'key 2'`),
  {
    name: 'merge',
    constant: { dedup: 'key', merge: 'keep' },
    computed: { dedup: 'key', merge: (a: Side, b: Side) => ({ input: a.input + b.input }) },
    isApplied: `j.payload::text = case when j.kind like '%computed' then '${WAITING_INPUT + INPUT}' else '${WAITING_INPUT}' end`,
    mention: /merge|dedup|its key/,
  },
]
