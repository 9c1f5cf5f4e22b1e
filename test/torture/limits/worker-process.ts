import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { open, RateLimited, shutdownSignal } from 'millrace'
import type { Run } from 'millrace'
import type { ProgramSettings } from '../process.ts'
import { createExecutionLog } from './execution-log.ts'
import { KINDS, SLOTS } from './kinds.ts'
import type { KindName, Task } from './kinds.ts'

/** A worker that runs some of the kinds until SIGTERM, and logs each execution. */
export interface WorkerSettings extends ProgramSettings {
  readonly kinds: readonly KindName[]
}

type RunFacts = Pick<Run, 'id' | 'number' | 'failures' | 'queue'>

async function work({ url, log, kinds }: WorkerSettings): Promise<void> {
  const mill = await open(url, { logger: false })
  const worker = mill.worker({ concurrency: SLOTS })
  const begin = createExecutionLog(log, worker.id)

  async function execute(task: Task, run: RunFacts): Promise<undefined> {
    const write = begin(run)
    await pause(task.ms)
    const to = Date.now()
    if (task.hold !== undefined && run.number === 1) {
      const { ms, scope } = task.hold
      const group = scope === 'group' ? (task.group ?? null) : null
      write({ to, hasSucceeded: false, hold: { queue: run.queue, group, until: to + ms } })
      throw new RateLimited(new Date(to + ms), { scope })
    }
    const hasSucceeded = run.failures >= task.failures
    write({ to, hasSucceeded })
    if (!hasSucceeded) throw new Error('a planned failure')
  }

  for (const name of kinds) {
    if (name === 'batched') {
      worker.handleMany(
        KINDS.batched,
        (jobs) => Promise.allSettled(jobs.map(({ input, run }) => execute(input, run))),
        { size: 5, within: '30ms' },
      )
    } else if (name === 'workflow') {
      // The parent and its child share a group, whose limit may be 1.
      worker.handle(KINDS.workflow, async (task, run) => {
        const flawless = { ...task, failures: 0 }
        await run.step('first', () => execute(flawless, run))
        await run.call(KINDS.child, task)
        await run.step('last', () => execute({ ...flawless, hold: undefined }, run))
      })
    } else worker.handle(KINDS[name], execute)
  }
  const signal = shutdownSignal()
  await worker.start()
  process.send?.(worker.id)
  await once(signal, 'abort')
  await mill.close()
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
const settings: WorkerSettings = JSON.parse(process.argv[2] ?? '')
await work(settings)
process.disconnect?.()
