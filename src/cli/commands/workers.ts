import type { Command } from 'commander'
import type { WorkerLimit, WorkerRecord } from '../../index.ts'
import { table } from '../output/output.ts'
import { runReadOnly } from '../run-command.ts'
import { busySlotsOf } from '../../core/busy-slots.ts'
import { MAX_LISTED_WORKERS } from '../../core/counts.ts'

export function addWorkersCommand(program: Command): void {
  program
    .command('workers')
    .description('list the workers seen in the last day, and what they are running')
    .action((_options: object, command: Command) =>
      runReadOnly(command, async (mill, { output }) => {
        const workers = await mill.workers.list()
        output.list(workers, 'no workers within a day', workerTable)
        if (workers.length >= MAX_LISTED_WORKERS)
          output.info(`Only the first ${MAX_LISTED_WORKERS} workers are listed.`)
      }),
    )
}

function workerTable(workers: readonly WorkerRecord[]): string {
  return table(
    ['worker', 'state', 'seen', 'busy', 'queues', 'kinds', 'oldest run since'],
    workers.map((each) => [
      each.id,
      stateText(each),
      each.seenAt,
      each.concurrency === 0 ? each.busy : `${busySlotsOf(each)} of ${each.concurrency}`,
      limitsText(each.queues),
      each.kinds.length,
      each.running[0]?.startedAt,
    ]),
  )
}

function stateText({ isAlive, isPaused, isStopped, isUnresponsive }: WorkerRecord): string {
  if (!isAlive) return isStopped === true ? 'stopped' : 'gone'
  if (isUnresponsive === true) return 'unresponsive'
  return isPaused === true ? 'paused' : 'alive'
}

function limitsText(limits: readonly WorkerLimit[]): string | null {
  if (limits.length === 0) return null
  return limits.map(({ name, limit }) => (limit === null ? name : `${name}=${limit}`)).join(' ')
}
