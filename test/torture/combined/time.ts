import type { TortureArgs } from '../options.ts'
import { combinationText, PINNED_COMBINATIONS } from './combinations.ts'
import type { Combination } from './dimensions.ts'

const TIMES = ['mixed', 'real', 'simulated'] as const
type Time = (typeof TIMES)[number]

export function parseTime({
  time,
  topology = 'single',
}: Pick<TortureArgs, 'time' | 'topology'>): Time {
  const valid: readonly Time[] = topology === 'single' ? TIMES : ['real']
  const found = valid.find((each) => time === undefined || each === time)
  if (found !== undefined) return found
  throw new RangeError(
    `--time got "${time}": with the topology ${topology}, expected ${valid.join(' or ')}`,
  )
}

/**
 * A simulation runs one statement at a time, so it finds no race inside statements. `mixed`
 * therefore keeps the pinned trials real. Scripted trials always are: they race on purpose, or start processes.
 */
export function splitByTime(
  combinations: readonly Combination[],
  time: Time,
): Readonly<Record<'real' | 'simulated', readonly Combination[]>> {
  const pinned = new Set(time === 'mixed' ? PINNED_COMBINATIONS.map(combinationText) : [])
  const isReal = (each: Combination): boolean =>
    time === 'real' || isScripted(each) || pinned.has(combinationText(each))
  return {
    real: combinations.filter(isReal),
    simulated: combinations.filter((each) => !isReal(each)),
  }
}

function isScripted({ beside }: Combination): boolean {
  return !['none', 'schedule', 'ending-schedules', 'stream'].includes(beside)
}
