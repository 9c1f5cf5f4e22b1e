import { defineJob, typed } from '../../../index.ts'
import type { JobKind, KindTypes } from '../../../index.ts'
import type { Dice } from './dice.ts'

type Input = Readonly<Record<string, string | number | readonly string[]>>
type ShopKind = JobKind<KindTypes & { input: Input; parsed: Input }>

/** An error that runs of a kind throw occasionally. */
export interface Fault {
  readonly name: string
  readonly message: (dice: Dice) => string
  /** The share of all runs that fail with it. */
  readonly share: number
  /** Minutes before the start of the demo between which most runs failed with it. */
  readonly outage?: readonly [from: number, until: number]
}

/** A kind of job of the shop, and how it behaves. */
export interface Work {
  readonly kind: ShopKind
  readonly queue: string
  readonly perMinute: number
  /** The median duration of a run. */
  readonly medianMs: number
  readonly faults: readonly Fault[]
  readonly input: (dice: Dice) => Input
}

const ONE_TRY_IN_A_MINUTE = { type: 'exponential', base: '20s', cap: '4m' } as const

function work(
  name: string,
  queue: string,
  rest: Omit<Work, 'kind' | 'queue'> & { readonly failures?: number },
): Work {
  const { failures = 6, ...behaviour } = rest
  const input = typed<Input>()
  const retry = { failures, backoff: ONE_TRY_IN_A_MINUTE }
  return { kind: defineJob(name, { input, queue, retry }), queue, ...behaviour }
}

const order = (dice: Dice): number => dice.whole(40_000, 49_999)
const person = (dice: Dice): string =>
  `${dice.pick(['ada', 'grace', 'linus', 'margaret', 'edsger', 'barbara'])}@example.org`

const CARTS = work('expire-cart', 'default', {
  perMinute: 5,
  medianMs: 12,
  faults: [],
  input: (dice) => ({ cart: dice.whole(1, 99_999) }),
})

/** The regular jobs of the shop. */
export const WORK: readonly Work[] = [
  work('charge-card', 'billing', {
    perMinute: 14,
    medianMs: 420,
    failures: 4,
    faults: [
      {
        name: 'PaymentError',
        message: () => 'rate limit exceeded',
        share: 0.01,
        outage: [27, 18],
      },
      { name: 'PaymentError', message: () => 'card declined', share: 0.01 },
    ],
    input: (dice) => ({
      order: order(dice),
      cents: dice.whole(500, 48_000),
      cardToken: 'tok_9f2c',
    }),
  }),
  work('send-receipt', 'mail', {
    perMinute: 14,
    medianMs: 190,
    faults: [{ name: 'Error', message: () => '421 try again later', share: 0.02 }],
    input: (dice) => ({ order: order(dice), to: person(dice) }),
  }),
  work('resize-image', 'media', {
    perMinute: 9,
    medianMs: 1_600,
    faults: [
      {
        name: 'Error',
        message: () => 'Input buffer contains unsupported image format',
        share: 0.02,
      },
    ],
    input: (dice) => ({ product: dice.whole(1, 900), sizes: ['320', '640', '1280'] }),
  }),
  work('sync-crm', 'partners', {
    perMinute: 6,
    medianMs: 310,
    faults: [
      {
        name: 'FetchError',
        message: (dice) =>
          `request to https://crm.example/api/contacts/${dice.whole(80_000, 89_999)} failed with status 503`,
        share: 0.12,
      },
    ],
    input: (dice) => ({ contact: dice.whole(80_000, 89_999), plan: dice.pick(['team', 'solo']) }),
  }),
  work('index-order', 'default', {
    perMinute: 14,
    medianMs: 22,
    faults: [{ name: 'DatabaseError', message: () => 'deadlock detected', share: 0.004 }],
    input: (dice) => ({ order: order(dice) }),
  }),
  CARTS,
]

/** A kind that no worker of the shop handles, so that its jobs wait. */
export const REPORT: ShopKind = defineJob('build-report', {
  input: typed<Input>(),
  queue: 'reports',
})

/** The kind that a schedule enqueues. */
export const EXPIRE_CART: ShopKind = CARTS.kind

/** How long a run takes: most are near the median, a few take much longer. */
export function runTime({ medianMs }: Work, dice: Dice): number {
  return medianMs * Math.exp((dice.next() + dice.next() + dice.next() - 1.5) * 1.4)
}

const OUTAGE_SHARE = 0.85

/** The error of a run, or undefined if it succeeds. `minutesAgo` is 0 for a live run. */
export function faultOf({ faults }: Work, minutesAgo: number, dice: Dice): Error | undefined {
  for (const { name, message, share, outage } of faults) {
    const [from, until] = outage ?? [0, 0]
    const isOut = minutesAgo < from && minutesAgo >= until
    if (dice.next() < (isOut ? OUTAGE_SHARE : share)) {
      return Object.assign(new Error(message(dice)), { name })
    }
  }
  return undefined
}
