import { setTimeout as pause } from 'node:timers/promises'
import { DatabaseError } from 'pg'
import { connectClient } from './sessions.ts'

/**
 * The server keeps notifications until each listener has read them, in one queue for all databases.
 * A listener of another application that stays in a transaction reads none. Once the queue is full,
 * each commit that notifies fails, until that listener is gone and the queue's usage is queried,
 * which frees the space.
 */
export async function fillNotifyQueue(url: string, ms: number): Promise<void> {
  const [listener, filler] = [await connectClient(url), await connectClient(url)]
  try {
    await listener.query('listen elsewhere')
    await listener.query('begin')
    await listener.query('select 1')
    await fill(() =>
      filler.query(`select pg_notify('elsewhere', repeat('x', 7900) || gen_random_uuid())`),
    )
    await pause(ms)
  } finally {
    await listener.end()
    await filler.query('select pg_notification_queue_usage()')
    await filler.end()
  }
}

/** Notifies until the queue is full. */
async function fill(notify: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await notify()
    } catch (error) {
      if (error instanceof DatabaseError && error.code === PROGRAM_LIMIT_EXCEEDED) return
      throw error
    }
  }
}

const PROGRAM_LIMIT_EXCEEDED = '54000'
