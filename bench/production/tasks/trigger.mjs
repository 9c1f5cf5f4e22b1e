import { randomUUID } from 'node:crypto'
import { Client } from 'pg'
import { now, range } from '../load.mjs'
import { seedWaiting, WAITING } from './kinds.mjs'

const DURATION_MS = 1_500

const tableWith = (call) => `
  drop table if exists changes;
  create table changes (kind text, key text, n int);
  create or replace function on_change() returns trigger language plpgsql as $$ begin perform ${call}; return null; end $$;
  create trigger on_change after insert on changes for each row execute function on_change()`

const INSERT =
  'insert into changes select $1, $2::text || n % $3, n from generate_series($4::int, $5) n'

/** Inserts `rows` rows per transaction, whose trigger adds a keyed job. With `keys` it replaces waiting jobs. */
export async function trigger(session, { callers, rows, keys, waiting = 0 }, measured) {
  await session.prepare([WAITING], async (client) => {
    await client.publish?.(WAITING)
    await seedWaiting(session, client, waiting)
    await session.observer.query(tableWith(session.system.ADD_JOB))
  })
  const connections = range(callers, () => new Client(session.url))
  await Promise.all(connections.map((connection) => connection.connect()))
  const prefix = keys === undefined ? randomUUID().slice(0, 8) : 'seed-'
  let called = 0

  async function callFor(durationMs) {
    const [start, first] = [now(), called]
    async function caller(connection) {
      while (now() - start < durationMs) {
        called += rows
        const values = [WAITING.name, prefix, keys ?? 1e9, called - rows, called - 1]
        await connection.query({ name: 'insert', text: INSERT, values })
      }
    }
    await Promise.all(connections.map(caller))
    return { rate: ((called - first) / (now() - start)) * 1_000 }
  }

  await callFor(DURATION_MS / 3)
  // A backend's CPU time is read while it lives, and its rows after it has ended.
  async function end() {
    await measured.end()
    await Promise.all(connections.map((connection) => connection.end()))
  }
  return session.measure({ measured: { ...measured, end }, count: () => called }, () =>
    callFor(DURATION_MS),
  )
}
