import { describe, expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import { type Fixture, query } from './fixture.ts'

const CHANNEL = 'millrace_0123456789abcdef'

const notify = (channel: string, payload: string) =>
  query('select count(pg_notify($1::text, $2::text))::int4 as n', [channel, payload])

/** Notifications arrive, on their channel, and once they are committed. */
export function listeningConformance(fixture: () => Fixture): void {
  describe('listening', () => {
    test('notifications of other sessions arrive, of this channel only', async () => {
      const { engine, session } = fixture()
      const received: string[] = []
      const listening = await engine.listen(CHANNEL, {
        onNotification: (payload) => received.push(payload),
        onLost: () => received.push('lost'),
      })
      await session.query(notify('other', 'no'))
      await session.query(notify(CHANNEL, '1 ü'))
      await session.query(notify(CHANNEL, '2'))
      await until(() => received.length === 2)
      await listening.ping(5_000)
      await listening.close()
      await listening.close()
      expect(received).toEqual(['1 ü', '2'])
    })

    test('further channels use the same connection, until they are removed', async () => {
      const { engine, session } = fixture()
      const received: string[] = []
      const listening = await engine.listen(CHANNEL, {
        onNotification: (payload) => received.push(`first ${payload}`),
        onLost: () => received.push('lost'),
      })
      await Promise.all([
        listening.add('Other one', (payload) => received.push(`other ${payload}`)),
        listening.add('third', (payload) => received.push(`third ${payload}`)),
      ])
      await session.query(notify('Other one', '1'))
      await until(() => received.length === 1)
      await listening.remove('Other one')
      await session.query(notify('Other one', '2'))
      await listening.add('Other one', (payload) => received.push(`again ${payload}`))
      await session.query(notify('Other one', '3'))
      await session.query(notify('third', '4'))
      await session.query(notify(CHANNEL, '5'))
      await until(() => received.length >= 4)
      await listening.close()
      expect(received).toEqual(['other 1', 'again 3', 'third 4', 'first 5'])
    })

    test('a notification that was rolled back never arrives', async () => {
      const { engine, session } = fixture()
      const received: string[] = []
      const listening = await engine.listen(CHANNEL, {
        onNotification: (payload) => received.push(payload),
        onLost: () => received.push('lost'),
      })
      const undone = session.transaction(async (transaction) => {
        await transaction.query(notify(CHANNEL, 'undone'))
        throw new Error('undo')
      })
      await expect(undone).rejects.toThrow('undo')
      await session.query(notify(CHANNEL, 'after'))
      await until(() => received.includes('after'))
      await listening.close()
      expect(received).toEqual(['after'])
    })
  })
}
