import { expect, test } from 'vitest'
import { defineHandlers, defineJob, InvalidOptionError, typed } from 'millrace'
import type { EnqueueOptions, KeepOptions } from 'millrace'
import { testMill } from 'millrace/testing'
import { decodePolicy } from '../../../src/jobs/define/policy.ts'
import { boardOf } from '../../dashboard/board.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { countRows, setup } from '../../support/mill.ts'
import { addJob, publish } from '../add-job/calls.ts'

const DAY = 86_400_000
const QUESTION = 'How late can a duplicate come?'
const dedup = { key: 'k', scope: 'record' } as const
const plain = defineJob('plain')
const computing = defineJob('computing', {
  input: typed<KeepOptions>(),
  dedup,
  keep: (keep) => keep,
})

type Setup = Awaited<ReturnType<typeof setup>>

/** In days: completed, cancelled, dead. Null: forever. */
async function daysOf({ sql }: Setup, id: string): Promise<readonly (number | null)[]> {
  const { rows } = await sql.query('select options::text from jobs where id = $1', [id])
  const { completed, cancelled, dead } = decodePolicy(rows[0].options).keep
  return [completed, cancelled, dead].map((ms) => (ms === null ? null : ms / DAY))
}

test.each([undefined, { dead: '90d' } as const])('defineJob refuses the keep %o', (keep) => {
  const define = () => defineJob('bill', { dedup, keep })
  expect(define).toThrow(InvalidOptionError)
  expect(define).toThrow(QUESTION)
})

test('a call without keep.completed writes nothing, although its queue has a default', async () => {
  await using t = await setup()
  await t.mill.queues.set('default', { keep: { completed: '90d' } })
  await publish(t, [plain, computing])
  await expect(t.mill.enqueue(plain, undefined, { dedup })).rejects.toThrow(QUESTION)
  await expect(t.mill.enqueueMany(plain, [undefined], { dedup })).rejects.toThrow(QUESTION)
  await expect(t.mill.enqueue(computing, { dead: '1d' })).rejects.toThrow(QUESTION)
  for (const [kind, named] of [
    ['plain', { dedup_key: 'k', dedup_scope: 'record' }],
    ['unpublished', { queue: 'default', dedup_key: 'k', dedup_scope: 'record' }],
    ['computing', { options: { keep: null } }],
  ] as const) {
    const hint = expect.stringContaining(QUESTION)
    await expect(addJob(t.sql, kind, named)).rejects.toMatchObject({ code: '22023', hint })
  }
  const { json } = await boardOf(t.mill).post('api/jobs/enqueue', {
    kind: 'computing',
    input: '{}',
  })
  expect(JSON.stringify(json)).toContain('how long its keys last')
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })
})

test('a follow-up without keep.completed refuses the run', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  await mill.enqueue(plain)
  const handlers = defineHandlers().handle(plain, (_input, run) =>
    run.enqueue(defineJob('mail'), undefined, { dedup }).catch(() => {}),
  )
  await expect(mill.drain(handlers)).rejects.toThrow("Refused 'missing-keep'")
})

test('states that the kind and the call leave out last at least as long, in TypeScript and SQL', async () => {
  await using t = await setup()
  await t.mill.queues.set('set', { keep: { cancelled: 'forever', dead: '1d' } })
  const cases: readonly (readonly [EnqueueOptions, KeepOptions | undefined, readonly unknown[]])[] =
    [
      [{ keep: { completed: '1d' } }, undefined, [1, 7, 30]],
      [{ keep: { completed: '10d' } }, undefined, [10, 10, 30]],
      [{ keep: { completed: 'forever' } }, undefined, [null, null, null]],
      [{ keep: { completed: '90d', dead: '2d' } }, undefined, [90, 90, 2]],
      [{ keep: { completed: '10d' } }, { completed: '90d' }, [90, 90, 90]],
      [{ keep: { dead: '2d' } }, { completed: '90d', cancelled: '3d' }, [90, 3, 2]],
      [{ keep: { completed: '10d' }, queue: 'set' }, undefined, [10, null, 10]],
    ]
  const kinds = cases.map(([{ keep, queue }], index) => defineJob(`k${index}`, { keep, queue }))
  await publish(t, kinds)
  for (const [index, [, keep, days]] of cases.entries()) {
    const kind = kinds[index] ?? plain
    const { id } = await t.mill.enqueue(kind, undefined, { dedup, keep })
    const named = { dedup_key: 'sql', dedup_scope: 'record', options: keep && { keep } }
    expect(await daysOf(t, id)).toEqual(days)
    expect(await daysOf(t, await addJob(t.sql, kind.name, named))).toEqual(days)
  }
})

test('so do those that a function leaves out, also for a copy with another input', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(computing, { completed: '40d' })
  expect(await daysOf(t, id)).toEqual([40, 40, 40])
  const copy = await t.mill.jobs.copy(id, { kind: computing, input: { completed: '50d' } })
  expect(await daysOf(t, copy.id)).toEqual([50, 50, 50])
})

test('a kind that release 0.8.0 has published without keep still accepts calls by name', async () => {
  await using t = await setup()
  await publish(t, [defineJob('bill', { dedup, keep: { completed: '90d' } })])
  await t.sql.query(`update kinds set declaration = declaration #- '{settings,keepCompleted}'`)
  const id = await addJob(t.sql, 'bill')
  expect(await daysOf(t, id)).toEqual([7, 7, 30])
  expect(await addJob(t.sql, 'bill', { dedup_scope: 'record' })).toBe(id)
  const declared = (await t.mill.kinds.declared('bill')) ?? plain
  expect(await t.mill.enqueue(declared)).toMatchObject({ id, outcome: 'kept' })
})
