/** A seeded random number generator: the shop looks the same at each start. */
export interface Random {
  /** At least 0, less than 1. */
  next(): number
  /** An integer from `min` to `max`, inclusive. */
  integer(min: number, max: number): number
  pick<T>(items: readonly [T, ...T[]]): T
}

export function createRandom(seed: number): Random {
  // A linear congruential generator with the constants of Numerical Recipes.
  let state = seed >>> 0
  const next = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return state / 2 ** 32
  }
  const integer = (min: number, max: number): number => min + Math.floor(next() * (max - min + 1))
  return {
    next,
    integer,
    pick: ([first, ...others]) => [first, ...others][integer(0, others.length)] ?? first,
  }
}
