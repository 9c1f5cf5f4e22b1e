import { checkBoolean, checkInteger, checkOptions } from '../../core/options.ts'
import type { Clock } from '../../core/time/clock.ts'
import { checkDuration } from '../../core/time/duration.ts'
import { idPrefixAt, isId, timeOfId } from '../../core/id.ts'
import { checkInstant } from '../../core/time/instant.ts'
import type { Documents } from '../../core/json-text.ts'
import { createTimeBudget } from '../../core/time/time-budget.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { jobJournalNewest, jobJournalOldest } from '../../journal/statements.ts'
import { KEPT_ENTRIES } from './history/journals.ts'
import { createKnownIndexes, indexesFor } from './list/known-indexes.ts'
import { entryOf, recordOf, summaryOf, jobTextsOf, textEntryOf, textRecordOf } from './records.ts'
import {
  ALL_IDS,
  boundOf,
  filterParams,
  isKeyed,
  listedIds,
  createIdWindow,
  searchOf,
} from './list/filter.ts'
import type { IdRange } from './list/filter.ts'
import {
  getJob,
  listAllJobs,
  listByIds,
  listByKind,
  listByQueue,
  listChildren,
  listFired,
  listKeyed,
} from './inspect-statements.ts'
import type { JobRow, ListRow, ListStatements } from './inspect-statements.ts'
import type {
  JobFilter,
  JobListOptions,
  JobSummary,
  Listing,
  ListOptions,
  SearchListing,
  SummaryListOptions,
} from './list/list-options.ts'
import type { JobRecord, JobKind } from '../define/kind.ts'
import type { JournalEntry } from '../job.ts'
import { definitionOf } from '../define/definition.ts'
import { listing, searchListing } from './list/listing.ts'
import type { KeyedPage, PageQuery, SearchedPage } from './list/listing.ts'
import type { FilterParams } from './list/match-statements.ts'
import type { JobTexts } from './records.ts'
import { scanJobs } from '../search/scan.ts'
import type { ScanStep } from '../search/scan.ts'
import type { JobSearch } from '../../core/contracts/job-search.ts'

/** Reads jobs and their journals. Writes nothing. */
export interface Inspector {
  get(id: string, kind?: JobKind): Promise<JobRecord | null>
  texts(id: string): Promise<JobTexts | null>
  list<K extends JobKind>(
    filter: JobFilter<K>,
    options: JobListOptions,
  ): SearchListing<JobRecord<K>>
  /** The same without payloads, results and other documents. */
  summaries<K extends JobKind>(
    filter: JobFilter<K>,
    options: SummaryListOptions,
  ): SearchListing<JobSummary<K>>
  journal(id: string, options: ListOptions): Listing<JournalEntry>
}

const MAX_OFFSET = 100_000
// The jobs of a schedule are scattered across the table, and nearly all of them match.
const FIRED_SCAN_SIZE = 1_000
const INDEXED_LISTS = { kind: listByKind, queue: listByQueue }
const FIRST_ENTRY = '-1'

/** How a client reads records. */
export interface InspectorOptions {
  readonly clock: Clock
  readonly documents: Documents
}

export function createInspector(
  runner: () => Runner,
  { clock, documents }: InspectorOptions,
): Inspector {
  const toRecord = documents === 'text' ? textRecordOf : recordOf
  const toEntry = documents === 'text' ? textEntryOf : entryOf
  const knownIndexes = createKnownIndexes()

  /** Keeps reading until the page is full, nothing is left, or its time is over. */
  async function listPage<T>(
    { filter, options, itemOf }: JobWalk<T>,
    query: PageQuery,
  ): Promise<SearchedPage<T>> {
    const params = { ...filterParams(filter), bodies: hasBodies(options) }
    const bound = filter.schedule === undefined ? boundOf(filter) : FIRED_SCAN_SIZE
    const isOldest = options.order === 'oldest'
    const indexes = new Set(indexesFor(filter))
    const idWindow = createIdWindow(filter, isOldest ? 'asc' : 'desc')
    let skip = query.after === null ? offsetOf(options) : 0
    const time = createTimeBudget(clock, withinOf(options))
    const all = idsFrom(options, trustsIds(options) ? listedIds(filter) : ALL_IDS)
    const items: T[] = []
    let last = query.after
    let count = 0
    let seen: string | null = null
    for (;;) {
      options.signal?.throwIfAborted()
      const remaining = query.limit - items.length
      const range = rangeFrom(last, isOldest, all)
      const index = [...indexes].find(knownIndexes.has)
      const list = index === undefined ? statementsFor(filter, params) : INDEXED_LISTS[index]
      const rows = await runner().run(isOldest ? list.oldest : list.newest, {
        ...params,
        ...range,
        ids: idWindow(range, bound),
        bound,
        skip,
        with_indexes: indexes.size > 0 && last === query.after,
        most: skip + remaining + 1,
      })
      knownIndexes.update(rows[0])
      if (index !== undefined) {
        indexes.delete(index)
        // The index was dropped, so the rows are incomplete.
        if (!knownIndexes.has(index)) continue
        // The indexes take turns, because either the kind or the queue may be the rare one.
        if (rows[0]?.prefers_scan === false) indexes.add(index)
      }
      skip -= rows[0]?.skipped ?? 0
      const found = rows.filter(isJobRow)
      const taken = found.slice(0, remaining)
      items.push(...taken.map(itemOf))
      const isFull = found.length > remaining
      count += rows[0]?.looked_count ?? 0
      last = isFull ? (taken.at(-1)?.id ?? null) : (rows[0]?.looked_until ?? null)
      if (isFull || last === null || remaining === taken.length || time.isOver()) {
        seen = last ?? rows[0]?.looked_last ?? seen
        const until = seen === null ? null : new Date(timeOfId(seen))
        return { items, last, looked: { count, until, ended: last === null } }
      }
      seen = last
    }
  }

  /** The same for a filter with a search. */
  async function scanPage<T>(
    walk: JobWalk<T>,
    search: JobSearch,
    query: PageQuery,
  ): Promise<SearchedPage<T>> {
    const { filter, options, itemOf } = walk
    // A search without a condition is only a faster scan, and an index is faster still.
    const indexes = search.accepts === undefined ? indexesFor(filter) : []
    if (indexes.some(knownIndexes.has)) return listPage(walk, query)
    const isOldest = options.order === 'oldest'
    const time = createTimeBudget(clock, withinOf(options))
    const all = idsFrom(options, trustsIds(options) ? listedIds(filter) : ALL_IDS)
    const ids: string[] = []
    let end: ScanStep | undefined
    for await (end of scanJobs(filter, {
      search,
      runner,
      order: isOldest ? 'asc' : 'desc',
      range: rangeFrom(query.after, isOldest, all),
      limit: () => query.limit - ids.length,
      onIndexes: indexes.length > 0 ? knownIndexes.update : undefined,
    })) {
      options.signal?.throwIfAborted()
      ids.push(...end.ids)
      if (ids.length === query.limit || time.isOver()) break
      if (end.last !== null && indexes.some(knownIndexes.has)) return listPage(walk, query)
    }
    const last = end?.last ?? null
    const until = last === null ? null : new Date(timeOfId(last))
    const looked = { count: (await end?.count()) ?? 0, until, ended: last === null }
    const found = { filter: { id: ids }, options: { ...options, within: undefined }, itemOf }
    const page = ids.length === 0 ? null : await listPage(found, { ...query, after: null })
    return { items: page?.items ?? [], last, looked }
  }

  function listOf<T>(walk: JobWalk<T>): SearchListing<T> {
    const { filter, options } = walk
    checkListOptions(options, ['from', 'within', 'bodies', 'trustIds', 'offset'])
    offsetOf(options)
    withinOf(options)
    idsFrom(options, ALL_IDS)
    trustsIds(options)
    hasBodies(options)
    filterParams(filter)
    const { limit, cursor, signal } = options
    const search = searchOf(filter)
    return searchListing({ limit, cursor, signal, isKey: isId }, (query) =>
      search === undefined ? listPage(walk, query) : scanPage(walk, search, query),
    )
  }

  async function journalPage(
    id: string,
    options: ListOptions,
    query: PageQuery,
  ): Promise<KeyedPage<JournalEntry>> {
    if (!isId(id)) return { items: [], last: null }
    const isNewest = options.order === 'newest'
    const rows = await runner().run(isNewest ? jobJournalNewest : jobJournalOldest, {
      job_id: id,
      after: (isNewest ? null : query.after) ?? FIRST_ENTRY,
      before: isNewest ? query.after : null,
      most: query.limit + 1,
    })
    const page = rows.slice(0, query.limit)
    const items = page.map(toEntry).filter((entry) => entry !== null)
    return { items, last: rows.length > page.length ? (page.at(-1)?.entry ?? null) : null }
  }

  return {
    async get(id, kind) {
      // There is no record under such an id, and the database would reject some of them.
      if (!isId(id)) return null
      const [row] = await runner().run(getJob, { id })
      if (row === undefined) return null
      return kind !== undefined && definitionOf(kind).name !== row.kind ? null : toRecord(row)
    },
    async texts(id) {
      const [row] = isId(id) ? await runner().run(getJob, { id }) : []
      return row === undefined ? null : jobTextsOf(row)
    },
    list: <K extends JobKind>(filter: JobFilter<K>, options: JobListOptions) =>
      listOf({ filter, options, itemOf: (row) => toRecord<K>(row) }),
    summaries: <K extends JobKind>(filter: JobFilter<K>, options: SummaryListOptions) =>
      listOf({ filter, options, itemOf: (row) => summaryOf<K>(row) }),
    journal(id, options) {
      const checked = checkListOptions(options)
      return listing({ ...checked, isKey: isEntry }, (query) => journalPage(id, checked, query))
    },
  }
}

/** The newest entries of a job's journal, oldest first. Default: as many as are kept. */
export async function readJournal(
  runner: Runner,
  id: string,
  limit: number = KEPT_ENTRIES,
): Promise<readonly JournalEntry[]> {
  const rows = await runner.run(jobJournalNewest, {
    job_id: id,
    after: FIRST_ENTRY,
    before: null,
    most: limit,
  })
  return rows
    .map(entryOf)
    .filter((entry) => entry !== null)
    .toReversed()
}

/** Which jobs a list reads, and how it converts a row. */
interface JobWalk<T> {
  readonly filter: JobFilter
  readonly options: JobListOptions | SummaryListOptions
  readonly itemOf: (row: JobRow) => T
}

function statementsFor(filter: JobFilter, params: FilterParams): ListStatements {
  if (filter.id !== undefined) return listByIds
  if (params.parent !== null) return listChildren
  if (params.schedule !== null) return listFired
  return isKeyed(params) ? listKeyed : listAllJobs
}

function offsetOf({
  offset = 0,
  cursor,
  within,
}: Pick<JobListOptions, 'offset' | 'cursor' | 'within'>): number {
  checkInteger('offset', offset, {
    min: 0,
    max: MAX_OFFSET,
    advice: `pass an integer from 0 to ${MAX_OFFSET}. Beyond that, use cursor.`,
  })
  if (offset === 0 || (cursor ?? within) === undefined) return offset
  const other = cursor === undefined ? 'within' : 'cursor'
  throw new InvalidOptionError('offset', offset, `\`${other}\` is also set. Pass only one of them.`)
}

/** The ids that come after the last one read. */
function rangeFrom(last: string | null, isOldest: boolean, { after, before }: IdRange): IdRange {
  if (last === null) return { after, before }
  return isOldest
    ? { after: last > after ? last : after, before }
    : { after, before: last < before ? last : before }
}

/** The ids from the time at which the list begins. */
function idsFrom({ from, order }: Pick<JobListOptions, 'from' | 'order'>, all: IdRange): IdRange {
  if (from === undefined) return all
  const at = checkInstant('from', from)
  if (order === 'oldest') {
    const first = idPrefixAt(at)
    return first > all.after ? { ...all, after: first } : all
  }
  const next = idPrefixAt(at + 1)
  return next < all.before ? { ...all, before: next } : all
}

function withinOf({ within }: Pick<JobListOptions, 'within'>): number {
  return within === undefined ? Number.POSITIVE_INFINITY : checkDuration('within', within)
}

function hasBodies({ bodies = true }: { readonly bodies?: unknown }): boolean {
  return checkBoolean('bodies', bodies, 'pass the boolean false to leave them out')
}

function trustsIds({ trustIds = false }: { readonly trustIds?: unknown }): boolean {
  return checkBoolean('trustIds', trustIds, 'pass true to search by the timestamps in the ids')
}

const LIST_OPTIONS = ['order', 'limit', 'cursor', 'signal']

/** Throws `InvalidOptionError`. */
export function checkListOptions(options: ListOptions, more: readonly string[] = []): ListOptions {
  checkOptions('list options', options, [...LIST_OPTIONS, ...more])
  const { order } = options
  if (order !== undefined && order !== 'newest' && order !== 'oldest') {
    throw new InvalidOptionError('order', order, "pass 'newest' or 'oldest'")
  }
  return options
}

function isJobRow(row: ListRow): row is ListRow & JobRow {
  return row.id !== null
}

function isEntry(key: string): boolean {
  return /^\d{1,19}$/.test(key)
}
