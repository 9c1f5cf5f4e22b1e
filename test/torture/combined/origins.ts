import { defineJob } from 'millrace'
import type { Mill, Producer } from 'millrace'
import type { Pool, PoolClient } from 'pg'
import { createId } from '../../../src/core/id.ts'
import type { Combination } from './dimensions.ts'
import { computedOptions, kindOf, outboxOf } from './kinds.ts'
import type { Input, Trial } from './kinds.ts'
import type { Member } from './members.ts'

export interface Caller {
  readonly trial: Trial
  readonly member: Member
  readonly mill: Mill
  readonly signal: AbortSignal
  /** These two write in the caller's transaction, if it has one. */
  readonly producer: Producer
  readonly session: Pool | PoolClient
}

type Origin = (caller: Caller, input: Input) => Promise<{ id: string; outcome: string }>

const ADD_JOB = `add_job($1, $2::jsonb, id => $3, group_name => $4, cost => $5, dedup_key => $6) as id`

/** `add_job` returns only an id, so the rules expect what the kind declares for a duplicate. */
const DUPLICATE_OUTCOMES: Partial<Record<Combination['dedup'], string>> = {
  keep: 'kept',
  'keeping-rerun': 'kept',
  throttle: 'kept',
  record: 'kept',
  live: 'kept-or-replaced',
}

const PRIORITIES: Partial<Record<string, 'low' | 'high'>> = { early: 'low', late: 'high' }

/** The ways to create a job. None of them passes a constant option of the kind. */
export const ORIGINS: Readonly<Record<Combination['origin'], Origin>> = {
  async call({ trial, producer }, input) {
    const options =
      trial.turns === 'none' ? {} : ({ priority: PRIORITIES[input.key] ?? 'normal' } as const)
    if (trial.handler !== 'outbox') return producer.enqueue(kindOf(trial), input, options)
    return { ...(await producer.send(outboxOf(trial), input)), outcome: 'inserted' }
  },

  async bulk({ trial, producer }, input) {
    const [result] = await producer.enqueueMany(kindOf(trial), [input])
    if (result === undefined) throw new Error('enqueueMany returned no result')
    return result
  },

  async sql({ trial, member, session }, input) {
    const asked = createId(Date.now())
    const { group, cost, dedup } = computedOptions(trial, input)
    const key = trial.handler === 'outbox' ? input.key : dedup
    const { rows } = await session.query<{ id: string }>(`select ${member.schema}.${ADD_JOB}`, [
      trial.name,
      input,
      asked,
      group,
      cost,
      key,
    ])
    const id = String(rows[0]?.id)
    return {
      id,
      outcome: id === asked ? 'inserted' : (DUPLICATE_OUTCOMES[trial.dedup] ?? 'replaced'),
    }
  },

  /** As the command line and the dashboard enqueue. */
  async declared({ trial, mill, producer }, input) {
    const kind = await mill.kinds.declared(trial.name)
    if (kind === null) throw new Error(`no worker has published ${trial.name}`)
    return producer.enqueue(kind, input, computedOptions(trial, input))
  },

  async copy({ trial, mill }, input) {
    // Originals with the same dedup key would merge.
    const key = trial.dedup === 'none' ? 'original' : createId(Date.now())
    const other = { key, revisions: [99] }
    const original = await mill.enqueue(kindOf(trial), other, { delay: '1d' })
    const { id } = await mill.jobs.copy(original.id, { input, kind: kindOf(trial) })
    await mill.jobs.cancel(original.id)
    await mill.jobs.remove(original.id, { by: 'operator' })
    return { id, outcome: 'inserted' }
  },

  async 'follow-up'({ trial, mill, signal }, input) {
    const id = createId(Date.now())
    const parent = defineJob(`parent-${id}`, { queue: 'parents' })
    await using worker = mill
      .worker()
      .handle(parent, (_, run) => run.enqueue(kindOf(trial), input, { id }))
    await worker.start()
    await mill.jobs.wait((await mill.enqueue(parent)).id, { signal })
    await worker.stop()
    return { id, outcome: 'inserted' }
  },
}
