// Logs the start and end of each run. After SIGUSR2, it kills itself in the next run, so it dies while it holds a key.
import { openSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from 'millrace'
import type { ProgramSettings } from '../process.ts'
import type { Entry } from './history.ts'
import { grouped, outbox } from './messages.ts'
import type { Message } from './messages.ts'

const FAILING_INTERVAL = 60

const { url, log }: ProgramSettings = JSON.parse(process.argv[2] ?? '')
const file = openSync(log, 'a')
let mustDie = false

function write(event: Entry['event'], message: Message): void {
  const entry: Entry = { event, ...message, pid: process.pid }
  writeSync(file, `${JSON.stringify(entry)}\n`)
}

async function handle(message: Message, run: { readonly failures: number }): Promise<void> {
  write('started', message)
  if (mustDie) {
    write('killed', message)
    process.kill(process.pid, 'SIGKILL')
  }
  // An overlap needs time to show.
  await sleep(2)
  const fails = (message.index + 1) % FAILING_INTERVAL === 0 && run.failures === 0
  write(fails ? 'failed' : 'succeeded', message)
  if (fails) throw new Error('the first run fails')
}

process.on('SIGUSR2', () => (mustDie = true))
process.on('disconnect', () => process.exit())
const mill = await open(url, { logger: false })
// Fewer slots than keys, so that every worker gets some.
await mill.worker({ concurrency: 4 }).deliver(outbox, handle).handle(grouped, handle).start()
process.send?.(process.pid)
