import { afterRealTime } from '../../core/time/clock.ts'
import type { Session, SessionOptions } from '../../database/database.ts'
import { keptOpen } from '../test-client.ts'
import { acquireSchema } from './schemas.ts'
import type { TestNamespace } from './test-namespace.ts'

/** A schema whose sessions outlive its clients, because connecting takes longer than a case of `crashTest`. */
export interface ReusedSchema extends TestNamespace {
  isBusy(): boolean
  close(): Promise<void>
}

const RESET = 'select pg_advisory_unlock_all(); discard temp'
const RESET_TIMEOUT_MS = 5_000

export async function acquireReusedSchema(url: string): Promise<ReusedSchema> {
  const { engine, schema, empty, release: close } = await acquireSchema(url)
  // An idle session has the key of its options.
  const sessions = new Map<Session, string | undefined>()
  let connecting = 0

  async function connect(options: SessionOptions): Promise<Session> {
    const key = JSON.stringify(options)
    let session = [...sessions.keys()].find((each) => sessions.get(each) === key && !each.isLost)
    if (session === undefined) connecting += 1
    session ??= await engine.connect(options).finally(() => (connecting -= 1))
    sessions.set(session, undefined)
    session.close = async () => {
      const destroy = () => session.destroy()
      await session.execute(RESET).catch(destroy).finally(afterRealTime(RESET_TIMEOUT_MS, destroy))
      sessions.set(session, key)
    }
    return session
  }

  const isBusy = () =>
    connecting > 0 || [...sessions.keys()].some((each) => 'activity' in each && each.activity)
  return { engine: { ...keptOpen(engine), connect }, schema, empty, release: empty, isBusy, close }
}
