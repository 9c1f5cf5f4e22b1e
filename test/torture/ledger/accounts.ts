import { setTimeout as pause } from 'node:timers/promises'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Handlers, Mill, SignalResult } from 'millrace'
import type { Pool } from 'pg'
import { between } from '../random.ts'
import { LEASE_MS } from '../workflows/application.ts'
import type { Application } from '../workflows/application.ts'

// Long-lived jobs that count deposits. Each sender numbers its deposits from 1 to `total`.

export const ACCOUNT_TABLES = `
create table senders (name text primary key, account text not null, total int not null, accepted int not null);
create table credits (id int generated always as identity, key text primary key, sender text not null, number int not null);
create table resends (sender text not null)`

export const ACCOUNT_KIND = 'account'

export interface Sender {
  readonly name: string
  /** The id of the job. */
  readonly account: string
  readonly accepted: number
}

export interface Deposit {
  readonly sender: string
  readonly number: number
}

const ACCOUNTS = 2
const SENDERS_PER_ACCOUNT = 2
const RECEIVES_PER_RESTART = 3
const CREDIT =
  'insert into credits (key, sender, number) values ($1, $2, $3) on conflict do nothing'
// The lock keeps the order of a sender when another process takes over.
const TAKE = `
select name, account, accepted from senders where accepted < total
order by accepted limit 1 for update skip locked`
const CAUGHT_UP = `
select name, account, accepted from senders s join millrace.jobs j on j.id = s.account
where (select bool_and(accepted = total) and sum(total) <= (j.payload ->> 'balance')::int from senders where account = j.id)`

const account = defineJob(ACCOUNT_KIND, {
  input: typed<{ balance: number }>(),
  result: typed<number>(),
  signals: { deposit: typed<Deposit>(), close: typed<undefined>() },
  // Behind a backlog of orders it would read no signal until the senders have stopped resending.
  priority: 'high',
  lease: LEASE_MS,
  retry: { failures: 1_000, backoff: { type: 'fixed', base: 10 } },
})

export function createAccountHandlers(pool: Pool): Handlers<string> {
  return defineHandlers().handle(account, async ({ balance }, run) => {
    let count = 0
    for (; count < RECEIVES_PER_RESTART; count += 1) {
      const next = await run.receive(`next ${count}`, ['deposit', 'close'], { timeout: 300 })
      if (next === null) break
      if (next.signal === 'close') return balance + count
      await run.step(`credit ${count}`, async (key) => {
        await pool.query(CREDIT, [key, next.data.sender, next.data.number])
      })
    }
    return run.restart({ balance: balance + count })
  })
}

export async function openAccounts({ mill, pool }: Application): Promise<void> {
  for (let index = 0; index < ACCOUNTS; index += 1) {
    const { id } = await mill.enqueue(account, { balance: 0 })
    await pool.query(
      `insert into senders select $1::text || n, $2, 0, 0 from generate_series(1, $3::int) n`,
      [`sender ${index}.`, id, SENDERS_PER_ACCOUNT],
    )
  }
}

/** Closes those that have counted all deposits. Idempotent. */
export async function closeAccounts({ mill, pool }: Application): Promise<void> {
  const { rows } = await pool.query<Sender>(CAUGHT_UP)
  // Even if the account has lagged behind all other resends, these follow a restart.
  for (const sender of rows) if (sender.accepted > 0) await signalDeposit(mill, sender, 1)
  for (const row of rows)
    await mill.signal(account, row.account, 'close', undefined, { id: 'close' })
}

function signalDeposit(
  mill: Mill,
  { name, account: id }: Sender,
  number: number,
): Promise<SignalResult> {
  return mill.signal(account, id, 'deposit', { sender: name, number }, { id: `${name}/${number}` })
}

/** The signal is not part of the transaction, so it is sent again if this process is killed in between. */
export async function sendDeposit({ mill, pool, random }: Application): Promise<boolean> {
  const tx = await pool.connect()
  try {
    await tx.query('begin')
    const [sender] = (await tx.query<Sender>(TAKE)).rows
    if (sender === undefined) return false
    const { name, accepted } = sender
    const { applied } = await signalDeposit(mill, sender, accepted + 1)
    if (applied === 0) return false
    await pause(between(random, 0, 50))
    if (random() < 0.3) {
      // Often one that the account has read before a restart.
      await signalDeposit(mill, sender, between(random, 1, accepted + 1))
      await tx.query('insert into resends values ($1)', [name])
    }
    await tx.query('update senders set accepted = accepted + 1 where name = $1', [name])
    return true
  } finally {
    await tx.query('commit').finally(() => tx.release())
  }
}
