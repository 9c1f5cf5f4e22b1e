import { expect, test } from 'vitest'
import type { Engine } from '../../../src/database/database.ts'
import { freshDatabase } from '../../support/database.ts'
import { runSql } from '../../support/sql.ts'
import { OPTIONS, query } from './fixture.ts'

/** Timeouts that a role may have, as far as the server has them. */
const TIMEOUTS = [
  'statement_timeout',
  'lock_timeout',
  'idle_in_transaction_session_timeout',
  'idle_session_timeout',
  'transaction_timeout',
]

/** On every library of a real server. */
export function roleTimeouts(engineOn: (url: string) => Engine): void {
  test("every timeout of a role is replaced by ours, except lock_timeout in the caller's own statements", async () => {
    await using database = await freshDatabase()
    const role = `hasty_${database.name}`
    const known = await runSql(
      database.url,
      'select name::text from pg_settings where name = any ($1)',
      [TIMEOUTS],
    )
    const set = known.map(({ name }) => `alter role ${role} set ${String(name)} = '900ms'`)
    await runSql(database.url, [`create role ${role} login`, ...set].join(';'))
    const url = new URL(database.url)
    url.username = role
    const engine = engineOn(url.href)
    const shown = query(
      `select coalesce(string_agg(current_setting(name), ' ' order by at), '') as limits
       from unnest('{${TIMEOUTS.join(',')}}'::text[]) with ordinality wanted(name, at)
       where name in (select name from pg_settings)`,
    )
    const rest = known.length === TIMEOUTS.length ? ' 0' : ''

    const session = await engine.connect(OPTIONS)
    expect(await session.query(shown)).toEqual([{ limits: `11s 0 30s 0${rest}` }])
    const shared = await engine.connect({ ...OPTIONS, isShared: true })
    expect(await shared.query(shown)).toEqual([{ limits: `11s 900ms 30s 0${rest}` }])

    await engine.close()
    await runSql(database.url, `drop role ${role}`)
  })
  test('it can listen with a role whose statement_timeout is one millisecond', async () => {
    await using database = await freshDatabase()
    const role = `hasty_${database.name}`
    await runSql(
      database.url,
      `create role ${role} login; alter role ${role} set statement_timeout = '1ms'`,
    )
    const url = new URL(database.url)
    url.username = role
    const engine = engineOn(url.href)

    const listening = await engine.listen('news', {
      onNotification: () => undefined,
      onLost: () => undefined,
    })
    expect(await listening.ping(10_000)).toMatchObject({ usage: expect.any(Number) })

    await engine.close()
    await runSql(database.url, `drop role ${role}`)
  })
}
