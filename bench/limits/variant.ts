import type { Variant } from '../production/case.ts'

/** A variant that uses groups, limits or batches. No peer runs it unless `more` names some. */
export function variant(
  [name, task]: readonly [string, string],
  options: Variant['options'],
  more: Partial<Variant> = {},
): Variant {
  return { name, task, options, peers: {}, needsLimits: true, ...more }
}

export const ANY_BUILD: Partial<Variant> = { needsLimits: false }
export const ONCE: Partial<Variant> = { isOnce: true }

export const perGroup = (concurrency: number): object => ({ perGroup: { concurrency } })
export const perSecond = (limit: number): object => ({ rate: { limit, per: '1s' } })
