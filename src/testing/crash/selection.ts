import { checkInteger } from '../../core/options.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { CrashTestOptions } from './api.ts'
import {
  casesOf,
  DEFAULT_FAULTS,
  isOptIn,
  needsAllFaults,
  OPT_IN_FAULTS,
  sampleLoops,
  sampleSites,
} from './cases.ts'
import type { Case, Fault, Point } from './cases.ts'

/** The options with every form of `faults`. The public type has only the list, because programs read it. */
export interface AnyCrashTestOptions extends Omit<CrashTestOptions, 'faults'> {
  faults?: readonly Fault[] | 'all' | undefined
}

/** The validated options that decide which cases run. */
export interface Selection extends Pick<CrashTestOptions, 'only' | 'points'> {
  readonly faults: readonly Fault[]
  readonly limit: number
  readonly hasOptInFault: boolean
  /** Whether the points of `faults: 'all'` count too. */
  readonly hasAllFaults: boolean
}

interface Selected {
  readonly cases: readonly Case[]
  /** The texts of their points. */
  readonly tried: readonly string[]
  readonly skippedPoints: number
  /** Undefined: sampling has left out no case, or the caller has asked for it. */
  readonly skipNotice: string | undefined
}

const NEEDS_SERVER =
  'the faults race and sql-error need a server. Pass the URL from `await crashDatabase(url)` as the option database.'

export function readSelection(options: AnyCrashTestOptions): Selection {
  const { only, faults: chosen = DEFAULT_FAULTS, points, limit = 200, database } = options
  const known = [...DEFAULT_FAULTS, ...OPT_IN_FAULTS]
  if (chosen === 'all' && database === undefined)
    throw new InvalidOptionError('faults', chosen, NEEDS_SERVER)
  const faults = chosen === 'all' ? known : chosen
  if (!Array.isArray(faults) || !faults.every((fault) => known.includes(fault)))
    throw new InvalidOptionError(
      'faults',
      faults,
      `pass an array of: ${known.join(', ')}. Or pass 'all'.`,
    )
  if (points !== undefined && points !== 'all' && points !== 'sampled')
    throw new InvalidOptionError('points', points, "pass 'all' or 'sampled'.")
  checkInteger('limit', limit, { min: 1, advice: 'pass an integer of at least 1.' })
  const hasOptInFault =
    only === undefined ? faults.some(isOptIn) : isOptIn(String(only).split(':')[0])
  // An id ends with the type and the ordinal of its point.
  const hasAllFaults = chosen === 'all' || needsAllFaults(String(only).split('/').at(-2))
  const selection = { only, faults, points, limit, hasOptInFault, hasAllFaults }
  if (!hasOptInFault || database !== undefined) return selection
  throw selectionError(selection, NEEDS_SERVER)
}

/** Throws `InvalidOptionError` if there is no case, or too many. */
export function selectCases(all: readonly Point[], selection: Selection): Selected {
  const { only, faults, points, limit } = selection
  const casesAt = (some: readonly Point[]): Case[] =>
    casesOf(some).filter(({ id, fault }) =>
      only === undefined ? faults.includes(fault) : id === only,
    )

  function sample(): readonly Point[] {
    if (only !== undefined || points === 'all') return all
    const loops = sampleLoops(all)
    return casesAt(loops).length <= limit ? loops : sampleSites(all)
  }

  const sampled = new Set(sample())
  const cases = casesAt([...sampled])
  if (cases.length === 0 && only === undefined && faults.includes('sql-error'))
    throw selectionError(
      selection,
      'no handler has written to the database. Connect it through crashDatabase(), or add other faults.',
    )
  if (cases.length === 0)
    throw selectionError(
      selection,
      'the scenario has no such case. Remove the option to run all cases.',
    )
  if (cases.length > limit) {
    const rule = `the scenario has ${cases.length} cases. Split it, or pass a higher limit.`
    throw new InvalidOptionError('limit', limit, rule)
  }
  const ids = new Set(casesAt(all).map(({ pointId }) => pointId))
  const candidates = all.filter(({ id }) => ids.has(id))
  const skipped = candidates.filter((point) => !sampled.has(point))
  const notice = `crashTest skipped ${skipped.length} of ${candidates.length} points, because they look like repetitions. The first is ${skipped[0]?.text}.`
  return {
    cases,
    tried: candidates.filter((point) => sampled.has(point)).map(({ text }) => text),
    // As released, the count also includes points of default faults that were not selected.
    skippedPoints: selection.hasOptInFault ? skipped.length : all.length - sampled.size,
    skipNotice: skipped.length > 0 && points === undefined ? notice : undefined,
  }
}

function selectionError({ only, faults }: Selection, rule: string): InvalidOptionError {
  return new InvalidOptionError(only === undefined ? 'faults' : 'only', only ?? faults, rule)
}
