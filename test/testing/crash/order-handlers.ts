import { defineHandlers, defineJob, typed } from 'millrace'
import type { Handlers, JobKind, Transaction } from 'millrace'

/** A job cannot have both steps and an unnamed transaction. */
export type Mode = 'workflow' | 'plain'

export interface Call {
  readonly name: string
  readonly key?: string | undefined
}

interface Services {
  readonly table: string
  /** Calls an external service, which applies an idempotency key once. */
  call(call: Call): Promise<void>
  /** Marks where a real process can be killed. `crashTest` finds these places by itself. */
  reach?(place: string): void
}

export const order: JobKind<{
  name: 'order'
  input: Mode
  parsed: Mode
  carry: { isMailed: boolean }
  result: unknown
}> = defineJob('order', {
  input: typed<Mode>(),
  carry: { isMailed: false },
  // Only the test ends these, however slow the machine is.
  lease: '1h',
  retry: { backoff: { type: 'fixed', base: '1h', jitter: 0 } },
})

const mail = defineJob('mail', { input: typed<number>() })

/** Each write contains the number of its run, which shows whether it has survived the crash. */
export function createOrderHandlers({ table, call, reach }: Services): Handlers<string> {
  return defineHandlers().handle(order, async (mode, run) => {
    async function charge(key: string): Promise<number> {
      reach?.('as a step starts')
      try {
        await call({ name: 'charge', key })
        reach?.('after an effect in a step')
        return run.number
      } finally {
        await call({ name: 'disconnect' })
        reach?.('before a step is recorded')
      }
    }

    async function insert(tx: Transaction, name: string): Promise<void> {
      await tx.query(`insert into ${table} values ($1, $2)`, [name, run.number])
      reach?.(`before the ${name} commit`)
    }

    try {
      run.note(`run ${run.number}`)
      if (mode === 'workflow') {
        await run.step('charge', charge)
        await run.transaction('book', (tx) => insert(tx, 'named'))
      }
      if (!run.carry.isMailed) {
        await run.enqueue(mail, run.number, { name: 'mail' })
        run.carry.isMailed = true
        reach?.('before a checkpoint')
        await run.checkpoint()
        reach?.('after a checkpoint')
      }
      if (mode === 'plain') {
        await run.transaction((tx) => insert(tx, 'unnamed'))
        reach?.('after the unnamed commit')
      }
    } catch (error) {
      await call({ name: 'alert' })
      throw error
    } finally {
      await call({ name: 'clean up' })
    }
    reach?.('at the end of the run')
  })
}
