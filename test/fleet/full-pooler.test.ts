// @module-tag slow
import { Client } from 'pg'
import { expect, test } from 'vitest'
import { defineJob } from 'millrace'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { setupFleet } from './setup.ts'

const ship = defineJob('ship')

test.skipIf(pgBouncerVersion() === undefined)(
  'after a restart, a transaction that fills the pooler is aborted, and its retry succeeds',
  async () => {
    await using server = await startServer()
    const settings = { default_pool_size: '1', server_login_retry: '0' }
    await using pooler = await startPgBouncer(server.url(), { mode: 'transaction', settings })
    const fleet = await setupFleet({ members: { acme: { database: pooler.url } }, migrate: 'auto' })
    await using mill = await fleet.get('acme')
    await server.restart()

    async function commitJob() {
      const tx = new Client(pooler.url)
      await tx.connect()
      await tx.query('begin')
      try {
        await mill.in(tx).enqueue(ship)
      } finally {
        await tx.query('commit')
        await tx.end()
      }
    }

    await expect(commitJob()).rejects.toThrow('no connection was available')
    await mill.enqueue(ship)
    await commitJob()
    expect(await runSql(server.url(), 'select from millrace.jobs')).toHaveLength(2)
  },
)
