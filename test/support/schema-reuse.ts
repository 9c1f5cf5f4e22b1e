import type { Client } from 'pg'

// Copying a database, migrating a schema and planning its statements cost more than most tests do. So a schema is
// emptied and used again, unless a test has changed more than its rows.

// A changed catalog row has a new xmin. ANALYZE and VACUUM change reltuples in place.
const objectsIn = (condition: string): string => `
  with n as materialized (select oid, xmin from pg_namespace where ${condition}),
  c as materialized (select oid, xmin, reltuples from pg_class where oid >= 16384 and relnamespace = any (array(select oid from n)))
  select xmin::text from n
  union all select concat_ws(' ', oid, xmin, reltuples) from c
  union all select xmin::text from pg_attribute where attrelid = any (array(select oid from c)) and attnum > 0
  union all select xmin::text from pg_index where indexrelid = any (array(select oid from c))
  union all select xmin::text from pg_rewrite where ev_class = any (array(select oid from c))
  union all select xmin::text from pg_trigger where tgrelid = any (array(select oid from c))
  union all select xmin::text from pg_constraint where conrelid = any (array(select oid from c))
  union all select xmin::text from pg_proc where oid >= 16384 and pronamespace = any (array(select oid from n))
  union all select xmin::text from pg_type where oid >= 16384 and typnamespace = any (array(select oid from n))
  union all select xmin::text from pg_default_acl where defaclnamespace = any (array(select oid from n))`

// Prepared, because planning takes longer than the query.
async function hashOf(client: Client, name: string, versions: string): Promise<string> {
  const text = `select sum(hashtext(v))::text as hash from (${versions}) x (v)`
  const { rows } = await client.query({ name: `fingerprint of ${name}`, text })
  return rows[0].hash
}

/** Changes when a test changes the definition of a schema, its statistics or its migration history. */
export function schemaFingerprint(client: Client, schema: string): Promise<string> {
  const history = `select xmin::text from ${schema}.migrations`
  return hashOf(client, schema, `${objectsIn(`nspname = '${schema}'`)} union all ${history}`)
}

/** The same for the settings of the database, and for all that is outside the schemas of the template. */
export function databaseFingerprint(client: Client): Promise<string> {
  return hashOf(
    client,
    'the database',
    `${objectsIn(`nspname !~ '^(t_\\d+$|millrace_test_\\d+$|pg_|information_schema$)'`)}
    union all select xmin::text from pg_event_trigger
    union all select xmin::text from pg_default_acl where defaclnamespace = 0
    union all select xmin::text from pg_database where datname = current_database()
    union all select s.xmin::text from pg_db_role_setting s, pg_database d where d.oid = setdatabase and datname = current_database()`,
  )
}

/** Deletes all rows but the migration history, and restarts the sequences. Returns whether that changed the fingerprint. */
export async function emptySchema(client: Client, schema: string): Promise<boolean> {
  const { rows } = await client.query<{ name: string; kind: string; pages: number }>(
    `select oid::regclass::text as name, relkind as kind, (pg_relation_size(oid) / 8192)::int as pages
     from pg_class
     where relnamespace = $1::regnamespace and relkind in ('r', 'S') and relname <> 'migrations'`,
    [schema],
  )
  const used = rows.filter(({ pages }) => pages > 0)
  // DELETE keeps the plans of prepared statements. TRUNCATE keeps dead rows from piling up.
  const statements = used.map(({ name, kind, pages }) => {
    if (kind === 'S') return `select setval('${name}', 1, false)`
    return pages > 1 ? `truncate ${name}` : `delete from ${name}`
  })
  await client.query(statements.join(';'))
  return used.some(({ pages }) => pages > 1)
}
