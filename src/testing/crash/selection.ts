import { checkInteger } from '../../core/options.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { CrashFault, CrashTestOptions } from './api.ts'
import { casesOf, FAULTS, needsServer, sampleLoops, sampleSites } from './cases.ts'
import type { Case, Point } from './cases.ts'

/** The validated options that decide which cases run. */
export interface Selection extends Pick<CrashTestOptions, 'only' | 'points'> {
  readonly faults: readonly CrashFault[]
  readonly limit: number
  readonly hasStatementPoints: boolean
}

interface Selected {
  readonly cases: readonly Case[]
  /** The texts of their points. */
  readonly tried: readonly string[]
  readonly skippedPoints: number
}

const NEEDS_SERVER =
  'the faults race and sql-error need a server. Pass the URL from `await crashDatabase(url)` as the option database.'
const SAMPLING =
  "If all rounds of its loops, and all jobs of a kind, take the same path through your code, pass points: 'sampled'."

export function readSelection(options: CrashTestOptions): Selection {
  const { only, points, limit = 200, database } = options
  const possible = FAULTS.filter((fault) => database !== undefined || !needsServer(fault))
  const { faults: chosen = possible } = options
  if (chosen === 'all' && database === undefined)
    throw new InvalidOptionError('faults', chosen, NEEDS_SERVER)
  const faults = chosen === 'all' ? FAULTS : chosen
  if (!Array.isArray(faults) || !faults.every((fault) => FAULTS.includes(fault)))
    throw new InvalidOptionError(
      'faults',
      faults,
      `pass an array of: ${FAULTS.join(', ')}. Or pass 'all'.`,
    )
  if (points !== undefined && points !== 'all' && points !== 'sampled')
    throw new InvalidOptionError('points', points, "pass 'all' or 'sampled'.")
  checkInteger('limit', limit, { min: 1, advice: 'pass an integer of at least 1.' })
  const hasStatementPoints =
    only === undefined ? faults.some(needsServer) : needsServer(String(only).split(':')[0])
  const selection = { only, faults, points, limit, hasStatementPoints }
  if (!hasStatementPoints || database !== undefined) return selection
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
    if (only !== undefined || points !== 'sampled') return all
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
    const sampling = points === 'sampled' ? '' : ` ${SAMPLING}`
    const rule = `the scenario has ${cases.length} cases. Split it, or pass a higher limit.${sampling}`
    throw new InvalidOptionError('limit', limit, rule)
  }
  const ids = new Set(casesAt(all).map(({ pointId }) => pointId))
  const candidates = all.filter(({ id }) => ids.has(id))

  return {
    cases,
    tried: candidates.filter((point) => sampled.has(point)).map(({ text }) => text),
    skippedPoints: candidates.filter((point) => !sampled.has(point)).length,
  }
}

function selectionError({ only, faults }: Selection, rule: string): InvalidOptionError {
  return new InvalidOptionError(only === undefined ? 'faults' : 'only', only ?? faults, rule)
}
