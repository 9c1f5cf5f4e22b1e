import { tlsProblemOf } from '../../database/drivers/errors/tls-error.ts'
import type { DatabaseError } from '../../errors.ts'
import type { Finding } from '../finding.ts'

/** What to check when connecting to the server fails. */
export function unreachable(error: DatabaseError): Finding {
  const tls = tlsProblemOf(error)
  return {
    code: 'unreachable',
    level: 'error',
    subject: null,
    message: tls?.message ?? error.message,
    cure:
      tls?.fix ??
      CURES.find(([state]) => error.sqlstate?.startsWith(state) === true)?.[1] ??
      NO_RESPONSE,
    since: null,
  }
}

const NO_RESPONSE =
  'Check that the server is running, that host and port are correct, and that no firewall blocks this machine: pg_isready --host <host> --port <port>'

const CURES: readonly (readonly [sqlstate: string, cure: string])[] = [
  ['28P01', 'Check the user and password in the URL: psql "$DATABASE_URL"'],
  [
    '28',
    'The server refuses this user or this machine. Ask its administrator to check: select * from pg_hba_file_rules',
  ],
  ['3D000', 'Check the name of the database in the URL, or create it: createdb <name>'],
  [
    '53300',
    'All connections are in use. To see who holds them: select application_name, usename, count(*) from pg_stat_activity group by 1, 2 order by 3 desc',
  ],
  ['57P03', 'The server is starting or stopping. Try again in a moment: pg_isready --host <host>'],
]
