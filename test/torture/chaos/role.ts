import type { Migrations } from 'millrace'
import { runSql } from '../../support/sql.ts'

/** The role of the processes. It is not a superuser, because connection limits do not apply to those. */
export const ROLE = 'tortured'

/** Creates the role with the privileges that an application needs, and returns its URL. */
export async function urlOfRole(url: string, tables: Migrations): Promise<string> {
  await runSql(url, `create role ${ROLE} login`)
  await tables.grants(ROLE)
  await runSql(url, OWN_PRIVILEGES)
  const own = new URL(url)
  own.username = ROLE
  return own.href
}

const OWN_PRIVILEGES = `
  grant usage on schema post to ${ROLE};
  grant select, insert, update, delete on all tables in schema public, post to ${ROLE}`
