// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, RetryIn } from 'millrace'
import type { Mill } from 'millrace'
import { boardOf } from '../dashboard/board.ts'
import { millrace } from '../support/command-line.ts'
import { fail } from '../workflows/flows.ts'
import { openScene } from './scene.ts'

const sync = defineJob('sync', { retry: { failures: 3 } })
const HOURLY = { every: '1h', kind: sync, dedup: 'all', overlap: 'allow' } as const
const failing = defineHandlers().handle(sync, () => fail(new RetryIn('50m')))
const MESSAGE = 'resets its failures'

const findingsOf = async (mill: Mill) =>
  (await mill.health.attention()).filter(({ message }) => message.includes(MESSAGE))

describe("a schedule with a dedup key and overlap: 'allow'", () => {
  test('is reported from when its job would have died until it completes', async () => {
    await using t = await openScene(5 * 60)
    const { mill } = t
    await mill.schedule('hourly', HOURLY)
    await mill.drain(failing, { for: '1h' })
    expect(await findingsOf(mill)).toEqual([])

    await mill.drain(failing, { for: '4h' })
    const { items } = await mill.jobs.list().page()
    expect(items).toMatchObject([{ state: 'pending' }])
    expect(await findingsOf(mill)).toMatchObject([
      {
        rule: 'schedule-failed',
        level: 'error',
        subject: 'hourly',
        kind: 'sync',
        job: items[0]?.id,
      },
    ])
    const { out } = await millrace(['doctor', '--json', '-d', t.url, '-s', mill.schema])
    expect(out).toContain(MESSAGE)
    expect((await boardOf(mill).get('api/overview')).text).toContain(MESSAGE)

    await mill.drain(
      defineHandlers().handle(sync, () => undefined),
      { for: '1h' },
    )
    await mill.schedules.runNow('hourly')
    expect(await findingsOf(mill)).toEqual([])
  })

  test('is reported if each fire supersedes a job that was running', async () => {
    await using t = await openScene()
    const { mill } = t
    await mill.schedule('hourly', HOURLY)
    await mill.schedules.runNow('hourly')
    for (let failures = 0; failures < 3; failures += 1) {
      expect(await findingsOf(mill)).toEqual([])
      const [running] = await mill.claim({ kinds: [sync] })
      mill.advance('1s')
      await mill.schedules.runNow('hourly')
      await running?.retry({ delay: '50m' })
    }

    expect((await mill.jobs.count({ state: 'dead' })).value).toBe(0)
    expect(await findingsOf(mill)).toMatchObject([{ message: expect.stringContaining('3 times') }])
  })

  test("lets its job die with overlap: 'skip', as the finding advises", async () => {
    await using t = await openScene()
    await t.mill.schedule('hourly', { ...HOURLY, overlap: 'skip' })
    await t.mill.drain(failing, { for: '5h' })

    expect((await t.mill.jobs.count({ state: 'dead' })).value).toBeGreaterThan(0)
    expect(await findingsOf(t.mill)).toEqual([])
  })
})
