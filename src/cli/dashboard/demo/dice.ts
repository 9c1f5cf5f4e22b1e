/** A seeded random number generator: the shop looks the same at each start. */
export interface Dice {
  /** At least 0, less than 1. */
  next(): number
  /** An integer from `min` to `max`, inclusive. */
  whole(least: number, most: number): number
  pick<T>(things: readonly [T, ...T[]]): T
}

export function createDice(seed: number): Dice {
  // A linear congruential generator with the constants of Numerical Recipes.
  let state = seed >>> 0
  const next = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return state / 2 ** 32
  }
  const whole = (least: number, most: number): number =>
    least + Math.floor(next() * (most - least + 1))
  return {
    next,
    whole,
    pick: ([first, ...others]) => [first, ...others][whole(0, others.length)] ?? first,
  }
}
