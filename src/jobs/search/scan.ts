import { toArrayLiteral, toPlainArrayLiteral } from '../../core/array-literal.ts'
import type { JobSearch, Prefilter } from '../../core/contracts/job-search.ts'
import { isId } from '../../core/id.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { filterParams, statesOf } from '../inspect/list/filter.ts'
import type { IdRange } from '../inspect/list/filter.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import type { FilterParams, Order } from '../inspect/list/match-statements.ts'
import { readCandidates, scanAllJobs, scanSomeJobs, scanEndedJobs } from './search-statements.ts'
import type { PrefilterParams, Source, WindowRow } from './search-statements.ts'

/**
 * Finds the jobs of a `JobSearch`. One statement reads a window of jobs in the order of their ids, and returns the
 * candidates. Others read these in batches, and the search accepts or rejects each.
 *
 * A rejected candidate must leave no trace, or a viewer could confirm a guess of a redacted value. So a step ends only
 * where it would end for any prefilter: after enough accepted jobs, after enough large inputs, or with its window.
 */
export interface ScanStep {
  /** Accepted jobs, in order. */
  readonly ids: readonly string[]
  /** All matches up to this id have been returned. Null: there are no more. */
  readonly last: string | null
  /** How many jobs the scan has read up to `last`. */
  count(): Promise<number>
}

export interface ScanOptions {
  readonly search: JobSearch
  readonly runner: () => Runner
  readonly order: Order
  readonly range: IdRange
  /** The maximum number of ids in the next step. */
  readonly limit: () => number
  /** If set, the first window also reports the optional indexes. */
  readonly onIndexes?: ((row: WindowRow | undefined) => void) | undefined
}

// Windows grow, so that a search with many matches reads little.
const FIRST_WINDOW_SIZE = 2_000
const WINDOW_GROWTH = 8
// By what a window costs for each job: a comparison of names, a look at the input, or a lookup by id.
const MAX_WINDOW_SIZES = { names: 200_000, inputs: 60_000, source: 10_000 }
const BATCH_SIZE = 250
// As stored, which may be compressed.
const MAX_STEP_BYTES = 1_000_000

export async function* scanJobs(
  filter: JobFilter,
  { search, runner, order, range, limit, onIndexes }: ScanOptions,
): AsyncGenerator<ScanStep, void> {
  const params = { ...filterParams(filter), ...prefilterParams(search.prefilter) }
  const source = sourceOf(filter, params)
  const first = order === 'asc' ? 'oldest' : 'newest'
  const { accepts } = search
  const needsBody = accepts !== undefined || params.dedup_key !== null
  const isLive = statesOf(filter).some((state) => state === 'pending' || state === 'running')
  const maxSize = MAX_WINDOW_SIZES[source === null ? (needsBody ? 'inputs' : 'names') : 'source']
  const wholeTable = needsBody || isLive ? scanAllJobs : scanEndedJobs

  async function readWindow(within: IdRange, bound: number, more = {}): Promise<WindowRow> {
    if (filter.id !== undefined) return windowOfIds([filter.id].flat(), within)
    const with_indexes = onIndexes !== undefined && within === range
    const all = { ...params, ...within, bound, with_indexes, ...more }
    const [row] = await (source === null
      ? runner().run(wholeTable[first], all)
      : runner().run(scanSomeJobs[first], { ...all, source }))
    onIndexes?.(row)
    return row ?? { jobs: 0, last_id: null, candidates: null, indexes: null }
  }

  // The window of a key has only its jobs, so their number would confirm a guess.
  const reported = (jobs: number): number => (source === 'key' ? 0 : jobs)

  async function acceptedAmong(ids: readonly string[]): Promise<readonly string[]> {
    const rows = await runner().run(readCandidates, {
      ...params,
      ids: toPlainArrayLiteral(ids),
      bound: ids.length,
      most: ids.length,
      with_inputs: accepts !== undefined,
    })
    const accepted = rows.filter(
      ({ kind, dedup_key, payload }) =>
        accepts?.({ kind, dedupKey: dedup_key, input: payload ?? 'null' }) ?? true,
    )
    return sorted(
      accepted.map(({ id }) => id),
      order,
    )
  }

  let rest = range
  let scanned = 0
  for (let size = FIRST_WINDOW_SIZE; ; size = Math.min(size * WINDOW_GROWTH, maxSize)) {
    const [start, before] = [rest, scanned]
    const { jobs, last_id, candidates } = await readWindow(start, size)
    const stepUntil = (ids: readonly string[], last: string): ScanStep => ({
      ids,
      last,
      async count() {
        const part = order === 'asc' ? { ...start, before: last } : { ...start, after: last }
        // No job has a kind of the empty list, so no input is read.
        return reported(before + (await readWindow(part, size, { kinds: '{}' })).jobs) + 1
      },
    })
    let found: string[] = []
    for (const { ids, isHeavy } of batchesOf(sorted(candidates?.split(',') ?? [], order))) {
      found.push(...(await acceptedAmong(ids)))
      // A full step ends only before another match, so that the last page has no cursor.
      while (found.length > limit()) {
        const full = found.splice(0, limit())
        yield stepUntil(full, full.at(-1) ?? '')
      }
      // Large inputs are candidates for every prefilter.
      if (!isHeavy) continue
      yield stepUntil(found, ids.at(-1) ?? '')
      found = []
    }
    scanned += jobs
    const last = jobs < size ? null : last_id
    yield { ids: found, last, count: async () => reported(before + jobs) }
    if (last === null) return
    rest = order === 'asc' ? { ...rest, after: last } : { ...rest, before: last }
  }
}

interface Batch {
  readonly ids: readonly string[]
  /** It completes `MAX_STEP_BYTES` of large inputs. */
  readonly isHeavy: boolean
}

function* batchesOf(candidates: readonly string[]): Generator<Batch, void> {
  let ids: string[] = []
  let bytes = 0
  for (const candidate of candidates) {
    const [id = '', size = 0] = candidate.split(':')
    ids.push(id)
    bytes += Number(size)
    const isHeavy = bytes >= MAX_STEP_BYTES
    if (!isHeavy && ids.length < BATCH_SIZE) continue
    yield { ids, isHeavy }
    ids = []
    if (isHeavy) bytes = 0
  }
  if (ids.length > 0) yield { ids, isHeavy: false }
}

function windowOfIds(all: readonly string[], { after, before }: IdRange): WindowRow {
  const ids = [...new Set(all)].filter((id) => isId(id) && id > after && id < before)
  return {
    jobs: ids.length,
    last_id: null,
    candidates: ids.length === 0 ? null : ids.join(),
    indexes: null,
  }
}

function sorted(ids: readonly string[], order: Order): readonly string[] {
  return order === 'asc' ? ids.toSorted() : ids.toSorted().toReversed()
}

/** Null: only the primary key has all jobs of the filter. */
function sourceOf(filter: JobFilter, params: FilterParams): Source | null {
  if (params.parent !== null) return 'parent'
  if (params.schedule !== null) return 'schedule'
  const states = statesOf(filter)
  const areLive = states.every((state) => state === 'pending' || state === 'running')
  if (areLive && params.kinds !== null && params.dedup_key !== null) return 'key'
  return states.includes('completed') ? null : 'states'
}

function prefilterParams({ property, patterns = [], ...prefilter }: Prefilter): PrefilterParams {
  return {
    substring: prefilter.substring ?? null,
    property_name: property === undefined ? null : `${property.name}"`,
    property_start: property?.start ?? null,
    patterns: patterns.length === 0 ? null : toArrayLiteral(patterns),
    ignores_case: prefilter.ignoresCase ?? false,
    or_key: prefilter.orKey ?? null,
  }
}
