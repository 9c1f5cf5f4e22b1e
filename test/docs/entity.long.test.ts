import { fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import postgres from 'postgres'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { loadPost } from './chats.ts'

const ROOMS = 100
const MESSAGES_PER_ROOM = Number(process.env['CHAT_MESSAGES'] ?? 1_000) / ROOMS
const PROGRAM = fileURLToPath(new URL('chat-worker.ts', import.meta.url))

/** Replaces a worker process every few seconds, until `isDone`. Returns how many it has killed. */
async function killWorkers(t: Setup, isDone: () => Promise<boolean>): Promise<number> {
  for (let kills = 0; ; kills++) {
    const child = fork(PROGRAM, [t.url, t.schema], { execArgv: [] })
    const exited = once(child, 'exit')
    const [worker] = await Promise.race([once(child, 'message'), exited])
    await pause(3_000 + Math.random() * 10_000)
    child.kill('SIGKILL')
    expect(await exited).toEqual([null, 'SIGKILL'])
    // So that the others need not wait for the end of the lease.
    await t.sql.query(
      `update leases set lease_ends_at = now() - interval '1 minute' where worker = $1`,
      [worker],
    )
    if (await isDone()) return kills + 1
  }
}

test(
  'three worker processes that are killed read each message of chats that keep ending once, in order',
  { timeout: 900_000 },
  async ({ annotate }) => {
    await using t = await setup()
    await t.sql.query(
      'create table effects (n serial, key text, room text, text text, unique nulls not distinct (key, text)); create index on effects (room, n)',
    )
    const sql = postgres(t.url, { max: 10 })
    await using _ = { [Symbol.asyncDispose]: () => sql.end() }
    const post = loadPost(t.mill, sql)
    const texts = Array.from({ length: MESSAGES_PER_ROOM }, (_, index) => String(index))
    const rooms = Array.from({ length: ROOMS }, (_, index) => `room ${index}`)
    const countUnfinished = async () =>
      (await t.mill.jobs.count({ state: ['pending', 'running'] })).value

    async function hasClosedAfter(room: string, text: string): Promise<boolean> {
      const rows = await sql`
        select text from ${sql(t.schema)}.effects where room = ${room} order by n desc limit 2`
      return rows[0]?.['text'] === null && rows[1]?.['text'] === text
    }

    // A sender often waits for the closing step, so that its next message meets a chat that is ending.
    async function send(room: string): Promise<void> {
      for (const text of texts) {
        await post(room, text)
        if (Math.random() < 0.5) continue
        // The time limit lets a lost message reach the assertions.
        for (let polls = 0; polls < 300 && !(await hasClosedAfter(room, text)); polls++)
          await pause(200)
      }
    }

    let isSent = false
    const sending = Promise.all(rooms.map(send)).finally(() => (isSent = true))
    const isDone = async () => isSent && (await countUnfinished()) === 0
    const [, ...kills] = await Promise.all([
      sending,
      ...[1, 2, 3].map(() => killWorkers(t, isDone)),
    ])

    const { rows } = await t.sql.query(
      'select room, array_agg(text order by n) as texts from effects where text is not null group by room',
    )
    const answered = Object.fromEntries(rows.map((row) => [row.room, row.texts]))
    expect(answered).toEqual(Object.fromEntries(rooms.map((room) => [room, texts])))
    const ended = (await t.mill.jobs.count({ state: 'completed' })).value
    const reopened = await t.sql.query(
      `select from journal where note like 'a signal has arrived%'`,
    )
    expect(ended).toBeGreaterThan(ROOMS)
    await annotate(
      `${ROOMS * texts.length} messages, ${ended} chats ended, ${reopened.rowCount} reopened, kills: ${kills.join(', ')}`,
    )
  },
)
