// @module-tag slow
import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'

const ping = defineJob('ping')

interface Touch {
  readonly what: string
  /** How many sessions do it, one after the other, each in a transaction of its own. */
  readonly sessions: number
  readonly sql: (session: number) => string
}

const TOUCHES: readonly Touch[] = [
  { what: 'locked', sessions: 1, sql: () => 'select from ready limit 3 for update' },
  // Their common lock has the number of a multixact.
  { what: 'locked by two at once', sessions: 2, sql: () => 'select from ready limit 3 for share' },
  { what: 'written', sessions: 1, sql: () => 'update ready set lease_ms = lease_ms' },
  {
    what: 'locked by more than a claim knows',
    sessions: 20,
    sql: (session) =>
      `select from ready where ctid = (select ctid from ready offset ${session} limit 1) for update`,
  },
]

test.each(TOUCHES)(
  'a claim skips jobs that other transactions have locked, and a later one takes them: $what',
  async ({ sessions, sql }) => {
    for (const end of ['rollback', 'commit']) {
      await using t = await setup()
      await t.mill.enqueueMany(ping, Array.from({ length: 24 }))
      const others: Client[] = []
      for (let session = 0; session < sessions; session += 1) {
        const other = await t.session()
        await other.query('begin')
        await other.query(sql(session))
        others.push(other)
      }
      const { rows } = await t.sql.query('select from ready for update skip locked')
      expect(await claimAll(t)).toBe(rows.length)
      for (const other of others) await other.query(end)
      expect(await claimAll(t)).toBe(24 - rows.length)
    }
  },
)

async function claimAll({ mill }: Setup): Promise<number> {
  return (await mill.claim({ kinds: [ping], limit: 100 })).length
}
