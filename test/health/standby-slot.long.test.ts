import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from 'pg'
import { expect, test } from 'vitest'
import { diagnose, migrations } from 'millrace'
import { findSystemPostgres } from '../support/installed.ts'
import { chownTo, serverAccount } from '../support/postgres-binaries.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

// `pg_basebackup` copies only servers of its own version.
const NATIVE = findSystemPostgres() ?? ''

test.skipIf(NATIVE === '')(
  'the doctor says that a server is a standby, and that the slot of one that is gone holds a snapshot',
  async () => {
    await using primary = await startServer({ native: NATIVE })
    await using tables = migrations(primary.url())
    await tables.up()
    const directory = mkdtempSync(join(tmpdir(), 'millrace-server-'))
    chownTo(directory, serverAccount())
    try {
      execFileSync(
        join(NATIVE, 'bin', 'pg_basebackup'),
        [
          `--dbname=${primary.url()}`,
          `--pgdata=${directory}/data`,
          '--write-recovery-conf',
          '--create-slot',
          '--slot=replica',
          '--checkpoint=fast',
        ],
        { ...serverAccount(), cwd: tmpdir(), stdio: 'pipe' },
      )
      const settings = { hot_standby_feedback: 'on', wal_receiver_status_interval: '1' }
      const standby = await startServer({ native: NATIVE, directory, settings })
      const report = new Client(standby.url())
      report.on('error', () => undefined)
      await report.connect()
      await report.query('begin isolation level repeatable read')
      await report.query('select count(*) from millrace.jobs')
      const slot = 'select from pg_replication_slots where xmin is not null'
      await until(async () => (await runSql(primary.url(), slot)).length === 1)
      const { findings } = await diagnose(standby.url())
      expect(findings[0]).toMatchObject({
        code: 'read-only',
        message: expect.stringContaining('this server is a standby'),
      })
      await standby.kill()

      const finding = await until(async () =>
        (await diagnose(primary.url())).findings.find(({ code }) => code === 'old-snapshot'),
      )
      expect(finding).toMatchObject({
        subject: 'replication slot replica',
        cure: expect.stringContaining(`select pg_drop_replication_slot('replica')`),
      })
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  },
)
