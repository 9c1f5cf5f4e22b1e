import type { PGlite } from '@electric-sql/pglite'
import { defineJob, defineStream, open, typed } from 'millrace'
import type { Mill } from 'millrace'
import { crashDatabase } from 'millrace/testing'
import { Pool } from 'pg'
import { startCountingProxy } from './round-trips.ts'

export const serverUrl: string = process.env.DATABASE_URL ?? ''
if (serverUrl === '') throw new Error('set DATABASE_URL to an empty database')

/** Only the libraries connect through it. */
export const proxy = await startCountingProxy(serverUrl)
export const isCrashTest: boolean = process.env.CHECKS === 'crashes'
export const url: string = isCrashTest ? await crashDatabase(serverUrl) : proxy.url

/** Contains characters that libraries treat as placeholders. */
export const SCHEMA = 'mill? $1 $x :y'

export const ship = defineJob('ship', {
  input: typed<string>(),
  result: typed<number>(),
  retry: { failures: 1 },
})
export const news = defineStream('news', { data: typed<string>() })

export interface Fixture {
  readonly mill: Mill
  /** Runs outside of the library's transaction. */
  sql(text: string): Promise<unknown[]>
  /** How many orders and jobs are committed. */
  counts(): Promise<{ orders: number; jobs: number }>
  reset(): Promise<void>
  close(): Promise<void>
}

export async function createFixture(embedded: PGlite | undefined): Promise<Fixture> {
  const mill = await open(embedded ?? serverUrl, {
    schema: SCHEMA,
    migrate: 'auto',
    logger: false,
    allow: ['isolation-lowered'],
  })
  const pool = new Pool({ connectionString: serverUrl })
  const sql = async (text: string): Promise<unknown[]> =>
    (await (embedded?.query(text) ?? pool.query(text))).rows
  await sql('create table orders (id int primary key deferrable initially deferred)')
  await sql(`alter table "${SCHEMA}".jobs add check (queue <> 'refused')`)
  // A job in the queue `raise-<SQLSTATE>` fails as a statement does: with its row in the detail.
  await sql(`
    create function "${SCHEMA}".fail() returns trigger language plpgsql as $body$
    begin
      raise 'it failed' using errcode = right(new.queue, 5), detail = format('Key (job)=%s', new);
    end $body$`)
  await sql(`
    create trigger fail before insert on "${SCHEMA}".jobs
    for each row when (new.queue like 'raise-%') execute function "${SCHEMA}".fail()`)
  return {
    mill,
    sql,
    counts: async () => ({
      orders: (await sql('select from orders')).length,
      jobs: (await sql(`select from "${SCHEMA}".jobs`)).length,
    }),
    async reset() {
      await sql('delete from orders')
      for (const table of ['ready', 'finished', 'jobs'])
        await sql(`delete from "${SCHEMA}".${table}`)
    },
    async close() {
      await mill.close()
      await sql(`drop schema "${SCHEMA}" cascade`)
      await sql('drop table orders')
      await pool.end()
    },
  }
}
