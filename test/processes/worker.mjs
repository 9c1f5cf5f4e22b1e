// A worker in a process of its own, over the built package, as an application would have it. It
// sends its parent a message for each event: statements by name, runs, and why runs are aborted.
import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, open, shutdownSignal, typed } from 'millrace'

const { url, schema } = JSON.parse(process.argv[2])
const send = (what, facts = {}) => process.send?.({ what, ...facts })

subscribe('tracing:millrace:statement:start', ({ statement }) => send('statement', { statement }))
subscribe(
  'millrace:notice',
  ({ level, message }) => level === 'info' || send('notice', { message }),
)
// Exits with its parent.
process.on('disconnect', () => process.exit())
process.on('message', (message) => message === 'suspend' && process.kill(process.pid, 'SIGSTOP'))

const visit = defineJob('visit', { input: typed(), result: typed() })
const mill = await open(url, { schema, logger: false })
const worker = mill.worker({ concurrency: 20 }).handle(visit, async (input, run) => {
  const facts = { job: run.id, run: run.number }
  send('started', { ...facts, at: Date.now() })
  run.signal.addEventListener('abort', () =>
    send('aborted', { ...facts, code: run.signal.reason.code }),
  )
  if (input.blockedBy !== undefined) blockWhile(input.blockedBy)
  if (input.untilAborted) await once(run.signal, 'abort')
  await pause(input.waitMs ?? 0)
  send('returned', facts)
  return worker.id
})
send('ready', { worker: worker.id })
await worker.run({ signal: shutdownSignal() })
await mill.close()
process.disconnect()

/** Blocks the event loop, like a long computation, while this file exists. */
function blockWhile(path) {
  const never = new Int32Array(new SharedArrayBuffer(4))
  while (existsSync(path)) Atomics.wait(never, 0, 0, 20)
}
