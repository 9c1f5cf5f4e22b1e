import { grantRole } from '../../src/database/migrate/grants.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { sessionOn } from './migrated.ts'
import { manualSetup } from './mill.ts'
import type { ManualSetup } from './mill.ts'
import { proxyTo } from './proxy.ts'
import { rejection } from './rejection.ts'
import { watchStatements } from './statements.ts'

export type DatabaseState =
  | 'down'
  | 'read-only'
  | 'disk full'
  | 'logins rejected'
  | 'wrong password'
  | 'switching'

/** A client on a manual clock, whose database can fail in several ways. `admin` is never affected. */
export interface FailingDatabase extends Pick<ManualSetup, 'mill' | 'clock'>, AsyncDisposable {
  readonly admin: ManualSetup
  /** For further connections that fail with it. */
  readonly url: string
  readonly warnings: readonly Readonly<Record<string, unknown>>[]
  /** How often a statement was sent. */
  sent(statement: string): number
  /** How often the client has tried to connect for a purpose. */
  logins(purpose: string): number
  /** Drops the data of the connections with this name. */
  freeze(name: string): void
  fail(state: DatabaseState): Promise<void>
  repair(): Promise<void>
  /** Moves the clock, and lets the client react to each second. */
  pass(seconds: number): Promise<void>
  /** Resolves when the client is not connecting either, so that each retry has had its result. */
  idle(): Promise<void>
}

let count = 0

export async function failingDatabase(): Promise<FailingDatabase> {
  const admin = await manualSetup()
  const { sql, schema } = admin
  // Two roles stand for two servers with the same data.
  const blue = `blue_${process.pid}_${++count}`
  const green = blue.replace('blue', 'next')
  await sql.query(`
    create role ${blue} login; create role ${green} login in role ${blue};
    create table effects (name text); create table full_disk ();
    grant all on effects, full_disk to ${blue};
    create function check_disk() returns trigger language plpgsql as $$ begin
      if session_user = '${blue}' and exists (select from ${schema}.full_disk) then raise disk_full; end if;
      return new;
    end $$`)
  await using owner = await sessionOn(admin.url)
  await grantRole(owner, createNamespace(schema), blue)

  let state: DatabaseState | 'up' | 'switched' = 'up'
  const startups: Buffer[] = []
  const proxy = await proxyTo(admin.url, {
    reject(startup) {
      startups.push(startup)
      if (state === 'switched') startup.write(green, startup.indexOf(blue))
      if (state === 'wrong password') return rejection('password authentication failed', '28P01')
      return state === 'down' ? rejection('the database system is starting up', '57P03') : undefined
    },
  })
  const url = new URL(proxy.url)
  url.username = blue
  const warnings: Record<string, unknown>[] = []
  const warn = (facts: object, message: string): void => void warnings.push({ ...facts, message })
  const logger = { error: warn, warn, info() {}, debug() {} }
  const connecting: Promise<unknown>[] = []
  const onConnect = (attempt: Promise<unknown>): void => void connecting.push(attempt)
  const client = await manualSetup({ database: url.href, schema, logger, onConnect })
  const statements = watchStatements(schema)

  async function idle(): Promise<void> {
    do {
      await Promise.allSettled(connecting.splice(0))
      await statements.quiet(5)
    } while (connecting.length > 0)
  }

  return {
    admin,
    warnings,
    url: url.href,
    mill: client.mill,
    clock: client.clock,
    freeze: proxy.freeze,
    sent: statements.count,
    logins: (purpose) => startups.filter((each) => each.includes(`millrace ${purpose}`)).length,
    async fail(next) {
      // These keep the open connections, so those that a worker opens in the background must exist by then.
      if (next === 'logins rejected' || next === 'wrong password') await idle()
      await statements.quiet(20)
      state = next
      if (next === 'disk full') await sql.query(FILL_DISK)
      else if (next === 'logins rejected') await sql.query(`alter role ${blue} nologin`)
      else if (next !== 'wrong password') {
        if (next !== 'down')
          await sql.query(`alter role ${blue} set default_transaction_read_only = on`)
        proxy.reset()
      }
    },
    async repair() {
      state = state === 'switching' ? 'switched' : 'up'
      if (state === 'switched') return
      await sql.query(
        `delete from full_disk; alter role ${blue} login; alter role ${blue} reset all`,
      )
    },
    async pass(seconds) {
      for (let second = 0; second < seconds; second += 1) {
        client.clock.advance(1_000)
        await statements.quiet(20)
      }
    },
    idle,
    async [Symbol.asyncDispose]() {
      statements[Symbol.dispose]()
      // A shutdown may wait for timers.
      const ticking = setInterval(() => client.clock.advance(1_000), 20)
      await client.close().finally(() => clearInterval(ticking))
      await proxy.close()
      await sql.query(`drop owned by ${blue}; drop role ${green}, ${blue}`)
      await admin.close()
    },
  }
}

// The application's own table still has room: errors of a handler's SQL count as its failures.
const FILL_DISK = `
do $$ declare name text; begin
  for name in select tablename from pg_tables where schemaname = current_schema and tablename <> 'effects' loop
    execute format('create trigger check_disk before insert or update on %I for each row execute function check_disk()', name);
    commit;
  end loop;
  insert into full_disk default values;
end $$`
