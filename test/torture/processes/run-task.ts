import type { Run } from 'millrace'
import type { FactLog } from '../history/log.ts'
import { perform } from './task.ts'
import type { Task } from './task.ts'

/** One run of a task, logged at its start and at its end. */
export interface Call {
  readonly input: Task
  readonly run: Run
  readonly emit: FactLog
  readonly worker: string
}

export async function doTask({ input, run, emit, worker }: Call): Promise<void> {
  const own = { job: run.id, run: run.number }
  const { isTransactional } = input
  emit({ what: 'started', ...own, worker, kind: run.kind, queue: run.queue, isTransactional })
  run.signal.addEventListener('abort', () => emit({ what: 'aborted', ...own }), { once: true })
  try {
    await perform(input, run)
  } finally {
    // Before the transaction: a process killed right after its commit could not log it any more.
    emit({ what: 'returned', ...own })
  }
  if (!isTransactional) return
  await run.transaction(async (tx) => {
    await tx.query(INSERT, [own.job, own.run, worker])
  })
}

const INSERT = 'insert into effects (job, run, worker) values ($1, $2, $3)'
