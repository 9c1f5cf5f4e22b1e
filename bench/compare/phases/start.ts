import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { TestServer } from '../../../test/support/postgres-server.ts'
import { median } from '../../median.ts'
import { libraryOf } from '../contenders.ts'
import type { Contender } from '../contenders.ts'
import { runTask, withStore } from '../measure.ts'
import type { Figures } from '../samples.ts'

const PROGRAM = fileURLToPath(new URL('../first-enqueue.mjs', import.meta.url))
const PROCESSES = 5

/** From the start to the end of a process that imports the system and enqueues one job. */
export function measureStart(server: TestServer, contender: Contender): Promise<Figures> {
  return withStore(contender, server, async (store) => {
    await runTask(store, { contender, task: 'bulk', options: { count: 2 } })
    const args = [PROGRAM, contender.system, store.url, libraryOf(contender)]
    // A compile cache is the application's choice.
    const env = { ...process.env, NODE_COMPILE_CACHE: undefined }
    const durations: number[] = []
    while (durations.length < PROCESSES) {
      const start = performance.now()
      await promisify(execFile)(process.execPath, args, { env })
      durations.push(performance.now() - start)
    }
    return { ms: median(durations) }
  })
}
