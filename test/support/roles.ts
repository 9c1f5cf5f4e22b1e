import { grantStatements } from '../../src/database/migrate/grants.ts'
import { quoted } from '../../src/database/namespace.ts'
import type { Namespace } from '../../src/database/namespace.ts'
import type { FreshDatabase } from './database.ts'
import { sessionOn } from './migrated.ts'
import { runSql } from './sql.ts'

/** A role without privileges, dropped at the end of the test. */
export interface TestRole extends AsyncDisposable {
  readonly name: string
  readonly url: string
  /** Grants what earlier releases did: on the objects that exist, without the sequences. */
  grantAsReleased(namespace: Namespace): Promise<void>
  /** Its direct privileges, sorted, like `jobs SELECT`. */
  privileges(): Promise<readonly string[]>
}

export async function createRole(database: FreshDatabase, label: string): Promise<TestRole> {
  // Roles belong to the whole server, which test files share.
  const name = `${label}_${database.name}`
  await runSql(database.url, `create role ${quoted(name)} login`)
  const url = new URL(database.url)
  url.username = encodeURIComponent(name)
  return {
    name,
    url: url.href,
    async grantAsReleased(namespace) {
      const blocks = grantStatements(namespace, name)
        .filter((grant) => !grant.includes(' on sequence '))
        .map(
          (grant) =>
            `begin ${grant}; exception when undefined_table or undefined_function then null; end;`,
        )
      await using session = await sessionOn(database.url)
      await session.execute(`do $$ begin ${blocks.join('\n')} end $$`)
    },
    async privileges() {
      const rows = await runSql(
        database.url,
        `select o.name || ' ' || a.privilege_type as privilege
         from (select relname, relacl from pg_class union all select proname, proacl from pg_proc) o(name, acl),
           aclexplode(o.acl) a
         where pg_get_userbyid(a.grantee) = $1 order by 1`,
        [name],
      )
      return rows.map(({ privilege }) => String(privilege))
    },
    async [Symbol.asyncDispose]() {
      await runSql(database.url, `drop owned by ${quoted(name)} cascade; drop role ${quoted(name)}`)
    },
  }
}
