// The simulated program of simulation.test.ts.
import { setTimeout as pause } from 'node:timers/promises'
import { Client, DatabaseError } from 'pg'
import type { Simulation } from './simulate.ts'

/** Runs each list of steps in its own session. A number is a pause in seconds. Returns the values and errors. */
export async function main(
  { url }: Simulation,
  sessions: readonly (readonly (string | number)[])[],
): Promise<readonly string[]> {
  const lines: string[] = []
  await Promise.all(
    sessions.map(async (steps, index) => {
      function log(value: unknown): void {
        lines.push(`${Math.floor(performance.now() / 1_000)} s, session ${index}: ${String(value)}`)
      }
      function logError(error: unknown): void {
        if (error instanceof DatabaseError) log(error.code)
      }
      const client = new Client(url).on('error', logError)
      client.on('notification', ({ payload }) => log(payload))
      await client.connect()
      for (const step of steps) {
        if (typeof step === 'number') await pause(step * 1_000)
        else await client.query(step).then(({ rows }) => rows?.[0] && log(rows[0].value), logError)
      }
      await client.end()
    }),
  )
  return lines
}
