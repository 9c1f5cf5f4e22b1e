import { expect, test } from 'vitest'
import { defineJob } from 'millrace'
import { boardOf } from '../dashboard/board.ts'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { openScene } from './scene.ts'
import type { OpenScene } from './scene.ts'

/** A job that no worker claims. */
async function openSlowScene(): Promise<OpenScene> {
  const t = await openScene(2)
  await t.mill.enqueue(defineJob('letter'))
  t.mill.advance('1m')
  return t
}

async function lockConsumers({ mill, sql }: OpenScene) {
  const locker = await setup({ schema: mill.schema })
  await locker.sql.query('begin; lock table consumers')
  const untilBlocked = (action: string, count = 1) =>
    until(async () => {
      const { rowCount } = await sql.query(
        `select ${action} from pg_locks l join pg_database d on d.oid = l.database
         where not granted and datname = current_database() and relation = 'consumers'::regclass`,
      )
      return rowCount === count
    })
  return {
    untilBlocked: (count: number) => untilBlocked('pid', count),
    /** Ends the blocked read as its timeout would. */
    timeOut: () => untilBlocked('pg_cancel_backend(pid)'),
    async [Symbol.asyncDispose]() {
      await locker.sql.query('rollback')
      await locker.close()
    },
  }
}

test('the command prints the other findings if one read times out, and says what is missing', async () => {
  await using t = await openSlowScene()
  // The command's first statement needs all tables. So it waits behind one lock, and the next lock waits behind it.
  const first = await lockConsumers(t)
  const result = millrace(['stats', '--attention', '-d', t.url, '-s', t.mill.schema])
  await first.untilBlocked(1)
  const next = lockConsumers(t)
  await first.untilBlocked(2)
  await first[Symbol.asyncDispose]()
  await using lock = await next

  await lock.timeOut()

  expect(await result).toMatchObject({
    code: 4,
    out: expect.stringContaining('no worker is alive'),
    err: expect.stringMatching(/^The database was too slow to read the consumers, so findings may/),
  })
})

test('attention() rejects if a read times out, unless the caller accepts fewer findings', async () => {
  await using t = await openSlowScene()
  await using lock = await lockConsumers(t)

  const result = t.mill.health.attention().catch((error: unknown) => error)
  await lock.timeOut()

  expect(await result).toMatchObject({ sqlstate: '57014' })
})

test('the dashboard returns the last findings while they cannot be read, and no SQLSTATE', async () => {
  await using t = await openSlowScene()
  const board = boardOf(t.mill)
  const findings = [{ rule: 'no-worker' }]
  expect((await board.get('api/attention')).json).toMatchObject({ findings, isStale: false })
  await using lock = await lockConsumers(t)
  t.mill.advance('1m')

  const whileSlow = board.get('api/attention')
  await lock.untilBlocked(1)
  t.mill.advance('2s')
  expect((await whileSlow).json).toMatchObject({ findings, isStale: true })

  await lock.timeOut()
  const { status, text } = await board.get('api/overview')
  expect(status).toBe(503)
  expect(text).toContain('the database took too long to respond.')
})

test('onTimeout must be a function', async () => {
  await using t = await openScene()
  await expect(t.mill.health.attention(JSON.parse('{"onTimeout":true}'))).rejects.toMatchObject({
    option: 'onTimeout',
  })
})
