import assert from 'node:assert/strict'
import { defineHandlers, defineJob } from 'millrace'
import type { Run, TransactionOf, TransactionSource } from 'millrace'
import { crashTest } from 'millrace/testing'
import { url } from './fixture.ts'
import type { Fixture } from './fixture.ts'
import type { Subject } from './subject.ts'

const order = defineJob('order')
const invoice = defineJob('invoice')

export function crashChecks<Db extends TransactionSource>(
  { mill: client, sql, counts }: Fixture,
  db: Db,
  subject: Subject<TransactionOf<Db>>,
): Record<string, () => Promise<void>> {
  // PGlite has no connection to relay.
  if (subject.embedded !== undefined) return {}

  const crashTestOf = (handler: (run: Run<typeof order>) => Promise<void>) =>
    crashTest(
      async (mill) => {
        // This waits for any transaction that an earlier case has left open.
        await sql('truncate orders')
        await client.enqueue(order)
        await mill.drain(defineHandlers().handle(order, (_input, run) => handler(run)))
        assert.equal((await mill.enqueued(invoice)).length, 1)
        await mill.assertNotEnqueued(order)
        // No job has reached the application's real queue.
        assert.deepEqual(await counts(), { orders: 1, jobs: 0 })
      },
      // `counts` reads on a direct connection.
      { database: url, client, timeout: '30s', allow: ['connection-without-points'] },
    )

  return {
    async 'crashTest finds a job that is lost after a commit'() {
      const result = crashTestOf(async (run) => {
        if ((await counts()).orders > 0) return
        await subject.transact(async (tx) => void (await subject.insert(tx, 1)))
        await run.enqueue(invoice)
      })
      await assert.rejects(result, {
        reason: 'assertion',
        message: /a crash after the commit of .*orders/,
      })
    },

    async 'crashTest passes the repair'() {
      const { points } = await crashTestOf((run) =>
        run.transaction(db, async (tx) => {
          await subject.insert(tx, 1)
          await subject.inside(client, tx).enqueue(invoice)
        }),
      )
      assert.match(points.join('\n'), /before the commit of .*orders/)
    },
  }
}
