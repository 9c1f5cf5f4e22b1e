import { Pool } from 'pg'

/**
 * The application's tables in addition to those of `createOrders`: what was committed, and its
 * effects.
 */
export const APP_TABLES = `
  create table enqueues_done (enqueue int not null, job text not null, run int not null);
  create table committed (stream text not null, id text not null);
  create table seen (
    n bigint generated always as identity, consumer text not null, stream text not null,
    event_offset bigint not null, id text not null
  );
  create schema post;
  create table post.committed (
    n bigint generated always as identity, key text not null, id text not null,
    xid xid8 not null, snapshot pg_snapshot not null
  );
  create table post.deliveries (
    n bigint generated always as identity, key text not null, id text not null, what text not null, process int not null
  )`

/** How long the application waits for a response from the database. */
export const QUERY_TIMEOUT_MS = 5_000

/** The application's pool. Queries time out, and broken connections are replaced. */
export function createAppPool(url: string, maxConnections: number): Pool {
  const pool = new Pool({
    connectionString: url,
    max: maxConnections,
    query_timeout: QUERY_TIMEOUT_MS,
    connectionTimeoutMillis: QUERY_TIMEOUT_MS,
  })
  pool.on('error', () => undefined)
  pool.on('connect', (client) => client.on('error', () => undefined))
  return pool
}
