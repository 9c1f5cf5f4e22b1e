// @module-tag slow
import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })

test.for([
  ['a URL', new Error('GET https://api.example.com/users/12 failed'), false],
  ['an API key', new Error('the key sk_live_abcDEF123456789 was revoked'), false],
  ['the code of a cause, in a step', new Error('fetch failed', { cause: refused }), true],
] as const)('a job is in the group of its error if that has %s', async ([, error, isStep]) => {
  await using t = await setup()
  const once = { retry: { failures: 1 } }
  const sync = defineJob('sync', { ...once, steps: once })
  const fail = (): Promise<never> => Promise.reject(error)
  await t.mill
    .worker()
    .handle(sync, (_input, run) => (isStep ? run.step('fetch', fail) : fail()))
    .start()
  const { id } = await t.mill.enqueue(sync)
  await t.mill.enqueue(sync)
  await until(async () => (await t.mill.jobs.count({ state: 'dead' })).value === 2)
  // A job's page needs the rates of its kind, which a client writes only periodically.
  await t.sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed) values (now() - interval '1 minute', 'default', 'sync', 2, 0, 2)`,
  )
  for (const payloads of ['operate', 'never'] as const) {
    const board = boardOf(t.mill, { payloads })
    const { groups } = Object((await board.get('api/failures?byCause=true')).json)
    expect((await board.get(`api/jobs/${id}?byCause=true`)).json).toMatchObject({
      kind: { sameError: 2, error: { id: groups[0].errorId } },
    })
  }
})
