import type { Pool } from 'pg'
import type { Work } from '../libraries/library.ts'
import { has, hasMethod } from '../property.ts'

export function isPgPool(db: unknown): db is Pool {
  return has(db, 'totalCount') && hasMethod(db, 'connect')
}

/** Calls `work` in a transaction on a client of the application's pool. pg has no method for that. */
export async function inPoolTransaction(pool: Pool, work: Work): Promise<unknown> {
  const client = await pool.connect()
  let isBroken = false
  const onError = (): void => {
    isBroken = true
  }
  // The pool does not listen to a client that it has lent, so a lost connection would end the process.
  client.on('error', onError)
  try {
    await client.query('begin')
    const result = await work(client)
    const { command } = await client.query('commit')
    if (command === 'ROLLBACK') throw new Error(ROLLED_BACK)
    return result
  } catch (error) {
    await client.query('rollback').catch(onError)
    throw error
  } finally {
    client.off('error', onError)
    client.release(isBroken)
  }
}

const ROLLED_BACK =
  'the transaction was rolled back, because a statement in it failed. Await every statement inside it.'
