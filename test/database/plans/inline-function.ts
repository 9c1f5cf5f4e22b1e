import type { Client } from 'pg'

const CALL =
  /(\S+\."?(?:insert_(?:keyed_jobs|signals|messages|throttled|unless_recorded)|look_up_keys|merge_into_keys)"?)\(([^)]*)\)/
const MAIN_STATEMENT = /(?:return query|for inserted in)\s+with ([^]*?)(?:;|\sloop\s)/

/** `explain` does not show the plans inside a function, so this replaces a call with the function's main statement. */
export async function inlineFunction<T extends { readonly text: string }>(
  sql: Client,
  query: T,
): Promise<T> {
  const [, name, list] = CALL.exec(query.text) ?? []
  if (list === undefined) return query
  const { rows } = await sql.query<{ source: string; names: string[] }>(
    'select prosrc as source, proargnames as names from pg_proc where oid = $1::regproc',
    [name],
  )
  const { source = '', names = [] } = rows[0] ?? {}
  const [, main] = MAIN_STATEMENT.exec(source) ?? []
  if (main === undefined) throw new Error(`found no main statement in ${name}`)
  const args = list.split(',')
  const text = main.replaceAll(/\bp_\w+/g, (parameter) => String(args[names.indexOf(parameter)]))
  const parameters = query.text.match(/\$\d+(?:::\w+)+/g)?.join() ?? list
  // The first CTE gives a type to the parameters that the statement does not use. Without the limit, the plan would
  // list the CTEs below a final sort, as if that sorted their tables.
  return { ...query, text: `with arguments as (select ${parameters}), ${text} limit 1000000` }
}
