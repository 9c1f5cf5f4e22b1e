import { createManualClock } from '../../src/core/time/manual-clock.ts'
import type { Clock } from '../../src/core/time/clock.ts'
import { createEngine } from '../../src/database/connect.ts'
import { createExecutor } from '../../src/database/connections/executor.ts'
import type { Executor } from '../../src/database/connections/executor.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { NOON } from './mill.ts'

/**
 * An executor on an existing schema, for tests of one component. By default its clock is fixed at
 * noon, and statements time out after 20 s.
 */
export async function executorOn(
  { url, schema }: { readonly url: string; readonly schema: string },
  clock: Clock = createManualClock(NOON),
  timeoutMs = 20_000,
): Promise<Executor & AsyncDisposable> {
  const engine = await createEngine(url)
  const executor = createExecutor({
    engine,
    namespace: createNamespace(schema),
    origin: { schema, prefix: '' },
    clock,
    databaseClock: null,
    timeoutMs,
    prepare: true,
  })
  async function close(): Promise<void> {
    await executor.close()
    await engine.close()
  }
  return { ...executor, close, [Symbol.asyncDispose]: close }
}
