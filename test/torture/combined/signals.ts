import { setTimeout as pause } from 'node:timers/promises'
import type { Run } from 'millrace'
import type { Attempt } from './attempt.ts'
import { kindOf, SUBJECT } from './kinds.ts'
import type { TrialKind } from './kinds.ts'
import { only } from './log.ts'
import type { Operator } from './operator.ts'

const VOTES = [1, 2]

/** Sends each vote twice to every job that is refused or begins to wait: once from TypeScript and once from SQL. */
export async function sendVotes(operator: Operator, driving: Promise<void>): Promise<void> {
  const { trial, mill, pool, member, log, until } = operator
  if (trial.workflow !== 'signals') return
  const sql = `select ${member.schema}.send_signal($1, 'vote', $2::text::json, job_id => $3, signal_id => $4)`
  const served = new Set<string>()
  let isOver = false
  void Promise.allSettled([driving]).then(() => (isOver = true))
  await until(async () => {
    const refused = only(log.facts(), 'refused').map(({ job }) => ({ job, run: 0 }))
    for (const { job, run } of [...refused, ...only(log.facts(), 'waiting')]) {
      // A restart uses up the votes that the job has read, and keeps their ids.
      const restarts = only(log.facts(), 'restarting').filter(
        (fact) => fact.job === job && fact.run < run,
      )
      const ballot = `${job} ${restarts.length}`
      for (const vote of served.has(ballot) ? [] : VOTES) {
        const id = `${ballot} ${vote}`
        const senders = [
          () => mill.signal(kindOf(trial), job, 'vote', vote, { id }),
          () => pool.query(sql, [trial.name, vote, job, id]),
        ]
        for (const send of vote === 1 ? senders : senders.toReversed()) await send()
      }
      served.add(ballot)
    }
    return isOver
  })
}

/** A lost vote stalls the trial. A repeated or misordered one fails a healthy run. */
export async function receiveVotes(run: Run<TrialKind>): Promise<void> {
  for (const vote of VOTES) {
    const { data } = await run.receive(`vote ${vote}`, ['vote'])
    if (data !== vote) throw new Error(`received vote ${String(data)} instead of ${vote}`)
  }
}

/** How long a handler takes to return after its empty `receive`. */
const GAP_MS = 120

/** Reads notes until there is none. The last item was the closing step. */
export async function receiveNotes({ run, input, emit }: Attempt): Promise<void> {
  const notes: number[] = []
  for (;;) {
    const note = await run?.receive(`note ${notes.length}`, ['note'], { timeout: 0 })
    if (note === null || note === undefined) break
    notes.push(note.data)
  }
  emit({ what: 'ending', notes })
  if (input.key === SUBJECT) await pause(GAP_MS)
}

/**
 * Sends the next note whenever a job of the subject is about to return. The first arrives in that gap. The second comes from
 * SQL, in a transaction that is still open when the handler returns. The third races with the completion.
 */
export async function sendNotes(operator: Operator, driving: Promise<void>): Promise<void> {
  const { trial, log, calls, until } = operator
  if (trial.ending !== 'receive') return
  const sent = new Map<string, number>()
  let isOver = false
  void Promise.allSettled([driving]).then(() => (isOver = true))
  await until(async () => {
    const starts = only(log.facts(), 'started')
    for (const { job, notes } of only(log.facts(), 'ending')) {
      const note = notes.length + 1
      if (note > 3 || note <= (sent.get(job) ?? 0)) continue
      if (!starts.some((start) => start.job === job && start.key === SUBJECT)) continue
      sent.set(job, note)
      const applied = await calls.once(() => sendNote(operator, job, note))
      log.emit({ what: 'signalled', job, note, applied })
    }
    return isOver
  }, 30)
}

async function sendNote(operator: Operator, job: string, note: number): Promise<number> {
  const { trial, mill, pool, member } = operator
  if (note === 3) await pause(GAP_MS - 15)
  if (note !== 2) return (await mill.signal(kindOf(trial), job, 'note', note)).applied
  const client = await pool.connect()
  try {
    await client.query('begin')
    const { rows } = await client.query<{ applied: number }>(
      `select ${member.schema}.send_signal($1, 'note', $2::text::json, job_id => $3) as applied`,
      [trial.name, note, job],
    )
    await pause(GAP_MS * 2)
    await client.query('commit')
    client.release()
    return Number(rows[0]?.applied)
  } catch (error) {
    client.release(true)
    throw error
  }
}
