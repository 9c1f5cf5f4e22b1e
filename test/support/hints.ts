import { createNamespace } from '../../src/database/namespace.ts'
import type { Setup } from './mill.ts'
import { until } from './until.ts'

/** Listens on the channel; the function it returns resolves to the notifications received so far. */
export async function listen(t: Setup): Promise<() => Promise<readonly string[]>> {
  const { channel } = createNamespace(t.schema)
  const listener = await t.session()
  const received: string[] = []
  listener.on('notification', ({ payload = '' }) => received.push(payload))
  await listener.query(`listen ${channel}`)
  return async () => {
    await t.sql.query(`select pg_notify($1, 'the end')`, [channel])
    await until(() => received.at(-1) === 'the end')
    return received.splice(0).slice(0, -1)
  }
}
