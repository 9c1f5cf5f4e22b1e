import { sqlQueueOf } from '../../../core/stored-queue.ts'

/** The filters for which `finished` can have an optional index (ADR 51). */
export type ListIndex = 'kind' | 'queue'

export const LIST_INDEXES: readonly ListIndex[] = ['kind', 'queue']

// Both columns are expressions, so the planner cannot use these indexes in place of the primary key, or the reverse.
export const NAME_KEYS: Readonly<Record<ListIndex, string>> = {
  kind: '(state || kind)',
  queue: `(state || ${sqlQueueOf('queue')})`,
}
export const ID_KEY = `(job_id || '')`

/** The statement that an operator runs. It does not block writes. */
export const createIndexSql = (index: ListIndex): string =>
  `create index concurrently {{finished_by_${index}}} on millrace.finished (${NAME_KEYS[index]}, ${ID_KEY})`

// A cast to `regclass` would need the name of the schema in a string literal.
export const FINISHED_OID =
  '(select t.typrelid from pg_type t where t.oid = pg_typeof(null::millrace.finished))'

/** Which `ListIndex` the row `i` of `pg_index` is, or null. The definition decides, so it may have any name. */
export const LIST_INDEX_OF: string = String.raw`case when i.indnatts = 2 and i.indpred is null then
    case split_part(pg_get_indexdef(i.indexrelid), ' USING btree ', -1)
      when '(((state || kind)), ((job_id || ''''::text)))' then 'kind'
      when E'(((state || split_part(queue, ''\x1F''::text, 1))), ((job_id || ''''::text)))' then 'queue'
    end
  end`

export type IndexesParams = { readonly with_indexes: boolean }

export interface IndexesRow {
  /** The valid list indexes, separated by commas. Null if they were not requested. */
  readonly indexes: string | null
}

export const VALID_INDEXES: string = `(
  select coalesce(string_agg(${LIST_INDEX_OF}, ','), '')
  from pg_index i
  where i.indrelid = ${FINISHED_OID} and i.indisvalid
  limit 1
)`

export const REQUESTED_INDEXES: string = `case when $with_indexes::boolean then ${VALID_INDEXES} end`
