// A worker or a sender of the storm, in a process of its own. It logs the statements that fail.
import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync } from 'node:fs'
import { open, shutdownSignal } from 'millrace'
import type { ProgramSettings } from '../process.ts'
import { seededRandom } from '../random.ts'
import { createPool, planned } from './application.ts'
import { createHandler } from './handler.ts'
import { send } from './sender.ts'

export interface RoleSettings extends ProgramSettings {
  readonly role: 'worker' | 'sender'
  readonly seed: number
  /** Also works for the ledger, which needs features that the last release may not have. */
  readonly hasLedger?: boolean
}

const { url, log, role, seed, hasLedger }: RoleSettings = JSON.parse(process.argv[2] ?? '')
process.on('disconnect', () => process.exit())
subscribe('tracing:millrace:statement:error', (context) => {
  const { statement, error } = Object(context)
  appendFileSync(log, `${statement}: ${String(error).split('\n')[0]}\n`)
})

const ledger = hasLedger === true ? await import('../ledger/roles.ts') : undefined
const signal = shutdownSignal()
const mill = await open(url, { logger: false })
const pool = createPool(url)
if (role === 'sender') {
  process.send?.(role)
  await send({ mill, pool, random: seededRandom(seed) }, signal, ledger ? [ledger.sendDeposit] : [])
} else {
  // The grace is shorter than some steps.
  const worker = mill.worker({ concurrency: 20, grace: 20 })
  if (ledger) worker.use(ledger.createOrderHandlers(mill, pool), ledger.createAccountHandlers(pool))
  process.send?.(worker.id)
  await worker.handle(planned, createHandler(pool)).run({ signal })
}
await mill.close()
process.disconnect?.()
