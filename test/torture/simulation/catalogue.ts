// Replaces the built-in functions whose result or effect depends on real time or on chance.
import { openSync, writeSync } from 'node:fs'
import { EPOCH_MS } from './scheduler.ts'

/** The SQLSTATEs of the notices by which a backend reports to the simulation. */
export const NOTIFIED = 'SIM01'
export const TERMINATES = 'SIM02'

/** Sets the times that SQL sees, in milliseconds of virtual time. */
export type SetClock = (now: number, statementAt: number, transactionAt: number) => void

const ISO_LENGTH = 24

/** Only one backend runs at a time, so all read one file. A table would cost a round trip for each request. */
export function openClock(clockPath: string): SetClock {
  const file = openSync(clockPath, 'r+')
  return (...times) => {
    writeSync(file, times.map((ms) => new Date(EPOCH_MS + ms).toISOString()).join(''), 0)
  }
}

/** For an empty database, because defaults and views refer to a function by its OID. */
export function catalogueSql(clockPath: string): string {
  const time = (index: number): string =>
    `return pg_read_file($path$${clockPath}$path$, ${index * ISO_LENGTH}, ${ISO_LENGTH})::timestamptz`
  return [
    'create unlogged sequence public.uuids',
    replace('gen_random_uuid()', 'uuid', `return md5(nextval('public.uuids')::text)::uuid`),
    replace('clock_timestamp()', 'timestamptz', time(0)),
    replace('statement_timestamp()', 'timestamptz stable', time(1)),
    // `transaction_timestamp` stays, because it is only compared with `pg_stat_activity`.
    replace('now()', 'timestamptz stable', time(2)),
    replace(
      'pg_notify(text, text)',
      'void',
      `raise info sqlstate '${NOTIFIED}'; perform real_pg_notify($1, $2)`,
    ),
    replace(
      'pg_terminate_backend(int)',
      'boolean',
      `if $1 = pg_backend_pid() then return real_pg_terminate_backend($1); end if;
      raise info sqlstate '${TERMINATES}' using message = $1; return true`,
    ),
  ].join(';\n')
}

function replace(signature: string, returns: string, body: string): string {
  const [name] = signature.split('(')
  return `alter function pg_catalog.${name} rename to real_${name};
    create function pg_catalog.${signature} returns ${returns} language plpgsql cost 1 as $$ begin ${body}; end $$`
}
