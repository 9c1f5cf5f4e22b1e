// Shared by the three servers in this folder: a table, a job kind, its handler and the client.
import { defineHandlers, defineJob, open } from 'millrace'
import type { Handlers, Mill } from 'millrace'
import { Pool } from 'pg'
import { z } from 'zod'

export const Signup: z.ZodType<User, User> = z.object({ email: z.email().max(254) })

interface User {
  email: string
}

const welcome = defineJob('welcome', { input: Signup })

export const handlers: Handlers<'welcome'> = defineHandlers().handle(welcome, ({ email }, run) => {
  run.note(`sent to ${email}`)
})

export const mill: Mill = await open({ env: 'DATABASE_URL' })

export const pool: Pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => process.emitWarning(error)) // an idle connection was lost
await pool.query('create table if not exists users (email text primary key)')

/** Stores both the user and the job, or neither. Returns null if the address is taken. */
export async function signUp({ email }: User): Promise<{ id: string } | null> {
  const tx = await pool.connect()
  try {
    await tx.query('begin')
    const added = await tx.query('insert into users values ($1) on conflict do nothing', [email])
    const job = added.rowCount === 0 ? null : await mill.in(tx).enqueue(welcome, { email })
    await tx.query('commit')
    return job
  } catch (error) {
    await tx.query('rollback')
    throw error
  } finally {
    tx.release()
  }
}
