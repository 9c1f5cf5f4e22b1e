import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, typed } from 'millrace'
import type { StampedOptions } from 'millrace'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { addJob, publish } from '../add-job/calls.ts'

// The compiler requires a sample for each new option.
const SAMPLES = {
  queue: 'q',
  group: 'g',
  cost: 2,
  priority: 1,
  retry: { failures: 2, crashes: 3 },
  lease: 5_000,
  timeout: 6_000,
  expires: 3_600_000,
  keep: { dead: 'forever' },
} as const satisfies Required<StampedOptions>

const input = typed<number>()

async function storedOf({ sql }: Setup, id: string): Promise<unknown> {
  return (await sql.query('select priority, options::text from jobs where id = $1', [id])).rows[0]
}

test('every option of a kind is listed, and reaches the jobs of each origin', async () => {
  await using t = await setup()
  const { mill } = t
  const kind = defineJob('every', { input, ...SAMPLES })
  await publish(t, [kind])
  expect(await mill.kinds.list()).toMatchObject([{ options: SAMPLES }])

  const { id } = await mill.enqueue(kind, 1)
  await addJob(t.sql, 'every', { payload: '1' })
  await mill.jobs.copy(id, { kind, input: 2 })
  await mill.enqueue(await mill.jobs.kindOf(id), 1)
  await mill.schedule('s', { every: '1h', kind, input: 1 })
  await mill.schedules.runNow('s')
  const { rows } = await t.sql.query('select priority, options::text from jobs')
  expect(rows).toEqual(Array(5).fill(await storedOf(t, id)))
})

test('enqueue and add_job apply every option that a queue accepts as a default', async () => {
  await using t = await setup()
  const { queue, group, cost, ...defaults } = SAMPLES
  for (const refused of [{ queue }, { group }, { cost }]) {
    await expect(t.mill.queues.set('default', { ...defaults, ...refused })).rejects.toThrow(
      InvalidOptionError,
    )
  }
  const expected = await storedOf(t, (await t.mill.enqueue(defineJob('declared', defaults))).id)
  const kind = defineJob('plain')
  await publish(t, [kind])
  await t.mill.queues.set('default', defaults)
  expect(await storedOf(t, (await t.mill.enqueue(kind)).id)).toEqual(expected)
  expect(await storedOf(t, await addJob(t.sql, 'plain'))).toEqual(expected)
})
