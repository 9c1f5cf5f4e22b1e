import { createKindPublisher } from '../../src/worker/presence/kind-publisher.ts'
import type { KindPublisher } from '../../src/worker/presence/kind-publisher.ts'
import type { Executor } from '../../src/database/connections/executor.ts'
import type { JobKind, Mill, QueueLimits } from '../../src/index.ts'

let count = 0

/** The publisher of a worker, without its loop. To kill it, stop calling `report`. */
export async function startProcess(
  executor: Executor,
  kinds: readonly JobKind[],
  isOneOff = false,
): Promise<KindPublisher> {
  count += 1
  const publisher = createKindPublisher({
    worker: `w${count}`,
    executor,
    isOneOff,
    warn: () => fail,
  })
  publisher.add(kinds)
  await publisher.report()
  return publisher
}

function fail(error: unknown): never {
  throw error
}

export async function limitsOf(mill: Mill, queue = 'api'): Promise<QueueLimits> {
  return (await mill.queues.list()).find((each) => each.queue === queue)?.limits?.effective ?? {}
}
