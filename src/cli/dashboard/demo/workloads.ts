import { defineJob, typed } from '../../../index.ts'
import type { JobKind, KindTypes } from '../../../index.ts'
import type { Random } from './random.ts'

type Input = Readonly<Record<string, string | number | readonly string[]>>
type ShopKind = JobKind<KindTypes & { input: Input; parsed: Input }>

/** An error that runs of a kind throw occasionally. */
export interface SimulatedError {
  readonly name: string
  readonly message: (random: Random) => string
  /** More properties of the error. */
  readonly fields?: object
  /** The share of all runs that fail with it. */
  readonly share: number
  /** Minutes before the start of the demo between which most runs failed with it. */
  readonly outage?: readonly [from: number, until: number]
}

/** A kind of job of the shop, and how it behaves. */
export interface Workload {
  readonly kind: ShopKind
  readonly queue: string
  readonly perMinute: number
  /** The median duration of a run. */
  readonly medianMs: number
  readonly errors: readonly SimulatedError[]
  readonly input: (random: Random) => Input
}

const BACKOFF = { type: 'exponential', base: '20s', cap: '4m' } as const

function defineWorkload(
  name: string,
  queue: string,
  rest: Omit<Workload, 'kind' | 'queue'> & { readonly failures?: number },
): Workload {
  const { failures = 6, ...behaviour } = rest
  const input = typed<Input>()
  const retry = { failures, backoff: BACKOFF }
  return { kind: defineJob(name, { input, queue, retry }), queue, ...behaviour }
}

const order = (random: Random): number => random.integer(40_000, 49_999)
const person = (random: Random): string =>
  `${random.pick(['ada', 'grace', 'linus', 'margaret', 'edsger', 'barbara'])}@example.org`

const CARTS = defineWorkload('expire-cart', 'default', {
  perMinute: 5,
  medianMs: 12,
  errors: [],
  input: (random) => ({ cart: random.integer(1, 99_999) }),
})

/** The sellers of the shop's marketplace. The large one has uploaded its whole catalogue. */
export const LARGE_SELLER = 'megastore'
export const SMALL_SELLERS = ['atelier-nord', 'bike-barn', 'casa-verde', 'paper-moon'] as const

/** The group of a job. */
export function sellerOf({ seller }: Input): string | undefined {
  return typeof seller === 'string' ? seller : undefined
}

/** The sellers take turns, within the limits of the service that translates their listings. */
export const LISTINGS: Workload = {
  kind: defineJob('translate-listing', {
    input: typed<Input>(),
    queue: 'listings',
    group: sellerOf,
    limits: { concurrency: 6, rate: { limit: 300, per: '1m' }, perGroup: { concurrency: 2 } },
  }),
  queue: 'listings',
  perMinute: 20,
  medianMs: 3_000,
  errors: [],
  input: (random) => ({ seller: random.pick(SMALL_SELLERS), listing: random.integer(1, 900) }),
}

/** The regular jobs of the shop. */
export const WORKLOADS: readonly Workload[] = [
  defineWorkload('charge-card', 'billing', {
    perMinute: 14,
    medianMs: 420,
    failures: 4,
    errors: [
      {
        name: 'PaymentError',
        message: () => 'rate limit exceeded',
        fields: { status: 429, code: 'rate_limit' },
        share: 0.01,
        outage: [27, 18],
      },
      {
        name: 'PaymentError',
        message: () => 'card declined',
        fields: { status: 402, code: 'card_declined' },
        share: 0.01,
      },
    ],
    input: (random) => ({
      order: order(random),
      cents: random.integer(500, 48_000),
      cardToken: 'tok_9f2c',
    }),
  }),
  defineWorkload('send-receipt', 'mail', {
    perMinute: 14,
    medianMs: 190,
    errors: [{ name: 'Error', message: () => '421 try again later', share: 0.02 }],
    input: (random) => ({ order: order(random), to: person(random) }),
  }),
  defineWorkload('resize-image', 'media', {
    perMinute: 9,
    medianMs: 1_600,
    errors: [
      {
        name: 'Error',
        message: () => 'Input buffer contains unsupported image format',
        share: 0.02,
      },
    ],
    input: (random) => ({ product: random.integer(1, 900), sizes: ['320', '640', '1280'] }),
  }),
  defineWorkload('sync-crm', 'partners', {
    perMinute: 6,
    medianMs: 310,
    errors: [
      {
        name: 'FetchError',
        message: (random) =>
          `request to https://crm.example/api/contacts/${random.integer(80_000, 89_999)} failed with status 503`,
        fields: { status: 503, cause: new Error('no healthy upstream') },
        share: 0.12,
      },
    ],
    input: (random) => ({
      contact: random.integer(80_000, 89_999),
      plan: random.pick(['team', 'solo']),
    }),
  }),
  defineWorkload('index-order', 'default', {
    perMinute: 14,
    medianMs: 22,
    errors: [{ name: 'DatabaseError', message: () => 'deadlock detected', share: 0.004 }],
    input: (random) => ({ order: order(random) }),
  }),
  CARTS,
  LISTINGS,
]

/** A kind that no worker of the shop handles, so that its jobs wait. */
export const REPORT: ShopKind = defineJob('build-report', {
  input: typed<Input>(),
  queue: 'reports',
})

/** No worker of the shop claims reports, which should look like an outage of a few hours. */
export const REPORTS_BACKLOG = { jobs: 140, ageMs: 8_040_000 } as const
/** It is older than the default target, which does not apply to a backlog behind a limit. */
export const LISTINGS_BACKLOG = { jobs: 2_400, ageMs: 720_000 } as const

/** A long job with a log and progress messages. */
export const PRICE_LIST: ShopKind = defineJob('import-price-list', { input: typed<Input>() })

/** The kind that a schedule enqueues. */
export const EXPIRE_CART: ShopKind = CARTS.kind

/** How long a run takes: most are near the median, a few take much longer. */
export function runTime({ medianMs }: Workload, random: Random): number {
  return medianMs * Math.exp((random.next() + random.next() + random.next() - 1.5) * 1.4)
}

const OUTAGE_SHARE = 0.85

/** The error of a run, or undefined if it succeeds. `minutesAgo` is 0 for a live run. */
export function simulateError(
  { errors }: Workload,
  minutesAgo: number,
  random: Random,
): Error | undefined {
  for (const { name, message, fields, share, outage } of errors) {
    const [from, until] = outage ?? [0, 0]
    const isOutage = minutesAgo < from && minutesAgo >= until
    if (random.next() < (isOutage ? OUTAGE_SHARE : share)) {
      return Object.assign(new Error(message(random)), { name }, fields)
    }
  }
  return undefined
}
