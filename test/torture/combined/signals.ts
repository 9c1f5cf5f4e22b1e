import type { Run } from 'millrace'
import { kindOf } from './kinds.ts'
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
