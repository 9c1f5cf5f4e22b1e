import type { GroupRecord, Mill, QueueRecord, Stats } from '../../../index.ts'
import { readBacklog } from '../../../metrics/drain-times.ts'
import { printWarning } from '../../input/option-warnings.ts'
import type { ListedQueue } from '../../output/queue-text.ts'

export interface GroupName {
  readonly queue: string
  readonly group: string
}

export async function findQueue(mill: Mill, queue: string): Promise<QueueRecord | undefined> {
  return (await mill.queues.list()).find((each) => each.queue === queue)
}

/** Only a queue that waits for its limits gets an estimate: for others, the workers decide. */
export async function listQueues(mill: Mill): Promise<readonly ListedQueue[]> {
  const queues: ListedQueue[] = []
  let stats: Stats | undefined
  for (const record of await mill.queues.list()) {
    const backlog = record.limits?.isWaiting
      ? await readBacklog(mill, record.queue, (stats ??= await mill.jobs.stats()))
      : null
    queues.push({ ...record, ...(backlog && { backlog }) })
  }
  return queues
}

/** A group that has neither jobs nor settings gets an empty record. */
export async function readGroup(mill: Mill, { queue, group }: GroupName): Promise<GroupRecord> {
  const {
    items: [first],
  } = await mill.queues.groups(queue, { from: group, limit: 1 }).page()
  return first?.group === group ? first : { group, ...EMPTY_GROUP }
}

const EMPTY_GROUP = {
  running: 0,
  due: { value: 0, exact: true },
  oldestDueAt: null,
  paused: false,
  pausedSince: null,
  heldUntil: null,
  override: null,
} as const

export function warnOfUnknownQueue(queue: string): void {
  printWarning(
    `no waiting job or worker has the queue ${JSON.stringify(queue)}. "millrace queues list" shows the names.`,
  )
}

/** Any name is a valid group, so only the lack of jobs can reveal a typo. */
export function warnIfIdle(queue: string, { group, running, due }: GroupRecord): void {
  if (running > 0 || due.value > 0) return
  printWarning(
    `no due or running job of queue ${JSON.stringify(queue)} has the group ${JSON.stringify(group)}. "millrace queues groups <queue>" shows the names.`,
  )
}
