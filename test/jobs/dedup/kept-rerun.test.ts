import { describe, expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobKind } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { createCaller, ORIGINS } from './callers.ts'
import { claimNext } from './claims.ts'

const SLOW = { tags: ['slow'] }
const input = typed<number>()
const define = (rerun: boolean, merge: 'keep' | 'replace') =>
  defineJob('sync', { input, carry: { page: 0 }, dedup: { key: 'k', scope: 'live', rerun }, merge })
const sync = define(true, 'keep')

async function stopAtPage(t: Setup, kind: JobKind, page: number, end = 'pause'): Promise<string> {
  await t.mill.enqueue(kind, 1)
  const handle = await claimNext(t, kind)
  handle.carry = { page }
  await (end === 'pause' ? handle.pause({ for: '1h' }) : handle.retry({ delay: '1h' }))
  return handle.id
}

describe.each(ORIGINS)('%s', (origin) => {
  test.each(['pause', 'retry'])(
    'calls during a %s lead to one rerun after the job',
    async (end) => {
      await using t = await setup()
      const call = await createCaller(t, sync, origin)
      const id = await stopAtPage(t, sync, 1, end)
      const ids = new Set(
        await Promise.all([call(1), t.mill.enqueue(sync, 1).then((job) => job.id)]),
      )
      const rerun = await call(1)
      expect([...ids]).toEqual([rerun])
      expect(await t.mill.claim({ kinds: [sync] })).toEqual([])

      const runs: unknown[] = []
      await t.mill.jobs.reschedule(id, { delay: 0 })
      await t.mill
        .worker()
        .handle(sync, (_, run) => void runs.push([run.id, run.carry.page]))
        .start()
      await until(() => runs.length === 2)
      expect(runs).toEqual([
        [id, 1],
        [rerun, 0],
      ])
    },
  )

  test('a call takes the place of an expired rerun', SLOW, async () => {
    await using t = await setup()
    const call = await createCaller(t, sync, origin)
    const ids = [await stopAtPage(t, sync, 1), await call(1)]
    await t.sql.query("update ready set expires_at = 'epoch' where reason = 'rerun'")
    expect(ids).not.toContain(await call(1))
  })

  test.each([
    ['a saved carry', sync, 0],
    ['rerun', define(false, 'keep'), 1],
    ['keep', define(true, 'replace'), 1],
  ])('a call creates no job without %s', SLOW, async (_, kind, page) => {
    await using t = await setup()
    const call = await createCaller(t, kind, origin)
    const id = await stopAtPage(t, kind, page)
    expect(await call(2)).toBe(id)
  })
})
