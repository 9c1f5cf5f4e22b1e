import { randomUUID } from 'node:crypto'
import { until } from '../../support/until.ts'
import type { Observer } from '../observer.ts'
import type { Untyped } from '../values.ts'

export interface BullmqSide {
  readonly bullmq: Untyped
  readonly queue: Untyped
  /** Creates a `FlowProducer`, `QueueEvents` or the like with the connection. */
  create(type: string, args?: readonly unknown[], options?: object): Untyped
  /** Starts a worker of the queue. Without a handler it takes jobs only by `getNextJob`. */
  work(handle: ((job: Untyped) => unknown) | null, options?: object): Untyped
  /** Waits until the job has that state; `unknown` if it is deleted. */
  untilState(id: string, state: string): Promise<void>
}

export async function openBullmq(
  bullmq: Untyped,
  connection: Untyped,
  { defer }: Observer,
): Promise<BullmqSide> {
  function create(type: string, args: readonly unknown[] = [], options: object = {}): Untyped {
    const instance = new bullmq[type](...args, { connection, ...options })
    instance.on('error', () => {})
    defer(() => instance.close())
    return instance
  }
  const queue = create('Queue', [randomUUID()])
  return {
    bullmq,
    queue,
    create,
    work: (handle, options) =>
      create('Worker', [queue.name, handle && (async (job: Untyped) => handle(job))], options),
    async untilState(id, state) {
      await until(async () => (await queue.getJobState(id)) === state)
    },
  }
}
