// The connection of the bench itself. It goes straight to the server, and no statistics include it.
import { readFile } from 'node:fs/promises'
import { Client } from 'pg'
import { until } from './load.mjs'

const EXIT_TIMEOUT_MS = 1_000

// The server also counts two statements that no client sent: the deferred check of a foreign key, and
// the SET with which PgBouncer hands a connection to another client.
const STATEMENTS = `
  select coalesce(sum(calls), 0)::float8 as value
  from pg_stat_statements
  where toplevel and query not like '%FOR KEY SHARE OF x' and query not like 'SET application_name=%'
    and dbid = (select oid from pg_database where datname = current_database())`

const BUFFERS = `
  select coalesce(sum(shared_blks_hit + shared_blks_read), 0)::float8 as value
  from pg_stat_statements(false)
  where toplevel and dbid = (select oid from pg_database where datname = current_database())`

const BACKENDS = `
  from pg_stat_activity
  where datname = current_database() and backend_type = 'client backend' and pid <> pg_backend_pid()`

const ROWS_READ = `
  select (
    (select coalesce(sum(idx_tup_read), 0) from pg_stat_user_indexes)
    + (select coalesce(sum(seq_tup_read), 0) from pg_stat_user_tables)
  )::float8 as value`

const COLUMNS = `
  select quote_ident(attname) as name
  from pg_attribute
  where attrelid = $1::regclass and attnum > 0 and not attisdropped and attgenerated = '' and attidentity = ''`

export async function createObserver(url) {
  const options = '-c track_counts=off -c pg_stat_statements.track=none'
  const client = new Client({ connectionString: url, options })
  await client.connect()
  await client.query('create extension if not exists pg_stat_statements')
  // The entries of dropped databases would fill the table, and evict those that count.
  await client.query('select pg_stat_statements_reset()')
  const query = (text, values) => client.query(text, values)
  const value = async (text) => (await query(text)).rows[0].value
  return {
    query,
    value,
    statements: () => value(STATEMENTS),
    buffers: () => value(BUFFERS),
    /** The memory of the clients' backends, without shared buffers. Null if the system does not report it. */
    async memoryMb() {
      let total = 0
      for (const { pid } of (await query(`select pid ${BACKENDS}`)).rows) {
        // The backend may have just exited.
        const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8').catch(() => '')
        total += Number(/^Pss_Anon: +(\d+) kB/m.exec(text)?.[1] ?? 0)
      }
      return total === 0 ? null : total / 1_024
    },
    /**
     * Call it when all clients are closed. A backend reports its counts up to ten seconds late, or when
     * it exits, so this ends those that a pooler keeps.
     */
    async rowsRead() {
      const areGone = () => value(`select count(*) = 0 as value ${BACKENDS}`)
      while (!(await until(areGone, EXIT_TIMEOUT_MS))) {
        await query(`select pg_terminate_backend(pid) ${BACKENDS}`)
      }
      return value(ROWS_READ)
    },
    /**
     * Copies the only row of each table this many times. `tables` has the SQL for the columns that
     * differ, in terms of the copy's number `i`. The other columns come from the catalog, so any
     * build works.
     */
    async multiply(tables, count, { isAnalyzed = true } = {}) {
      for (const [table, changes] of Object.entries(tables)) {
        const names = (await query(COLUMNS, [table])).rows.map(({ name }) => name)
        await query(`
          insert into ${table} (${names.join(', ')})
          select ${names.map((name) => changes[name] ?? name).join(', ')}
          from (select * from ${table} limit 1) as original, generate_series(1, ${count}) i`)
        if (isAnalyzed) await query(`vacuum analyze ${table}`)
      }
      await query('checkpoint')
    },
    close: () => client.end(),
  }
}
