import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { SYSTEM_NAMES } from './contenders.ts'
import type { System } from './contenders.ts'

export interface CompareOptions {
  readonly systems: readonly System[]
  readonly parts: readonly Part[]
  /** Another built checkout of Millrace, which takes turns with the systems. */
  readonly before: string | undefined
  /** How many jobs a drain has; enqueueing scales with it. */
  readonly jobs: number
  readonly rounds: number
  /** How long the steady load and the held snapshot last. */
  readonly minutes: number
  /** Jobs a second of the steady load; null: a share of what each contender can do. */
  readonly rate: number | null
  readonly backlog: number
  readonly idleSeconds: number
  readonly json: boolean
}

/** The values of --only. */
export type Part = (typeof PARTS)[number]

export const PARTS = [
  'enqueue',
  'drain',
  'realistic',
  'keyed',
  'lean',
  'defaults',
  'latency',
  'start',
  'lock',
  'tests',
  'steady',
  'backlog',
  'snapshot',
  'idle',
] as const
const LIMIT_PARTS: readonly Part[] = ['enqueue', 'drain', 'latency']

export const COMPARE_USAGE: string = `usage: npm run bench -- peers [options]    against graphile-worker, pg-boss and BullMQ
       npm run bench -- limit [options]    against a bare loop over the same statements

  --peers <name,name>     of ${SYSTEM_NAMES.join(', ')}
  --only <part,part>      of ${PARTS.join(', ')}
                          (all; limit: ${LIMIT_PARTS.join(', ')})
  --before <path>         a built checkout, which runs as "before"
  --jobs <n>              jobs in a drain (100000); below that batches of 5000 blur the rates
  --rounds <n>            of all parts but the last four; medians are shown (5)
  --minutes <n>           how long steady and snapshot last, once each (5)
  --rate <n>              jobs a second of these two (70 % of what each contender can do)
  --backlog <n>           jobs that wait in backlog (1000000)
  --idle-seconds <n>      how long idle workers are watched (60)
  --json                  every sample as one JSON document

Everything, with the peers, takes about three hours; --only drain,latency --rounds 3 half an hour.
`

/** By default `limit` has other systems and parts than `peers`. */
export function parseCompareOptions(
  command: 'peers' | 'limit',
  args: readonly string[],
): CompareOptions {
  const isLimit = command === 'limit'
  const systems = isLimit ? ['millrace', 'bare-loop'] : SYSTEM_NAMES.slice(0, -1)
  const { values } = parseArgs({
    args: [...args],
    options: {
      peers: { type: 'string', default: systems.join(',') },
      only: { type: 'string', default: (isLimit ? LIMIT_PARTS : PARTS).join(',') },
      before: { type: 'string' },
      jobs: { type: 'string', default: '100000' },
      rounds: { type: 'string', default: '5' },
      minutes: { type: 'string', default: '5' },
      rate: { type: 'string' },
      backlog: { type: 'string', default: '1000000' },
      'idle-seconds': { type: 'string', default: '60' },
      json: { type: 'boolean', default: false },
    },
  })
  const parts = parseChoices('--only', values.only, PARTS)
  if (values.rate === undefined) requireRates(parts, values.only)
  return {
    systems: parseChoices('--peers', values.peers, SYSTEM_NAMES),
    parts,
    before: values.before === undefined ? undefined : parseCheckout(values.before),
    jobs: parseCount('--jobs', values.jobs),
    rounds: parseCount('--rounds', values.rounds),
    minutes: parsePositive('--minutes', values.minutes),
    rate: values.rate === undefined ? null : parseCount('--rate', values.rate),
    backlog: parseCount('--backlog', values.backlog),
    idleSeconds: parsePositive('--idle-seconds', values['idle-seconds']),
    json: values.json,
  }
}

/** The default rate of the steady load is computed from two other parts of the same run. */
function requireRates(parts: readonly Part[], raw: string): void {
  const isSteady = parts.includes('steady') || parts.includes('snapshot')
  if (!isSteady || (parts.includes('enqueue') && parts.includes('drain'))) return
  throw new RangeError(
    `--only got "${raw}": add enqueue and drain, which determine the rate of a steady load, or pass --rate`,
  )
}

export function parseCheckout(path: string): string {
  if (existsSync(join(path, 'dist/index.js'))) return path
  throw new RangeError(
    `--before got "${path}", which has no dist/index.js: run npm run build there`,
  )
}

export function parseChoices<Choice extends string>(
  option: string,
  text: string,
  known: readonly Choice[],
): readonly Choice[] {
  return text.split(',').map((raw) => {
    const found = known.find((each) => each === raw)
    if (found !== undefined) return found
    throw new RangeError(`${option} got "${raw}": expected one of ${known.join(', ')}`)
  })
}

export function parseCount(option: string, raw: string): number {
  const value = Number(raw)
  if (Number.isInteger(value) && value > 0) return value
  throw new RangeError(`${option} got "${raw}": expected a positive integer`)
}

export function parsePositive(option: string, raw: string): number {
  const value = Number(raw)
  if (Number.isFinite(value) && value > 0) return value
  throw new RangeError(`${option} got "${raw}": expected a positive number`)
}
