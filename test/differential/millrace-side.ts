import { open } from 'millrace'
import type { Handler, JobKind, Mill, Worker, WorkerOptions } from 'millrace'
import { testMill } from 'millrace/testing'
import type { TestMill } from 'millrace/testing'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import type { Observer } from './observer.ts'
import { MONDAY } from './values.ts'
import type { Untyped } from './values.ts'

export interface MillraceSide {
  readonly url: string
  readonly mill: Mill
  /** Starts a worker of `mill`. It has one slot unless the options say otherwise, as those of the peers do. */
  work<K extends JobKind>(kind: K, handler: Handler<K>, options?: WorkerOptions): Promise<Worker>
  /** Another client, whose clock stands still. */
  frozen(now?: Date): Promise<TestMill>
}

export async function openMillrace({ defer }: Observer): Promise<MillraceSide> {
  const { url, drop } = await freshDatabase(DEFAULT_TEMPLATE)
  defer(drop)
  const mill = await open(url, { logger: false })
  defer(() => mill.close())
  return {
    url,
    mill,
    async work(kind: JobKind, handler: Untyped, options) {
      const worker = mill.worker({ concurrency: 1, ...options })
      worker.handle(kind, handler)
      await worker.start()
      return worker
    },
    async frozen(now = MONDAY) {
      const frozen = await testMill({ database: url, now })
      defer(() => frozen.close())
      return frozen
    },
  }
}
