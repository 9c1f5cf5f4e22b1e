import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { watchStatements } from '../support/statements.ts'

const signals = { decided: typed<boolean>() }
const former = defineJob('review', { signals })
const current = defineJob('review-v2', { signals })

test('a signal in a transaction warns once about a job of another kind, and reaches the other jobs', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  await t.sql.query('begin')
  const tx = t.mill.in(t.sql)
  const ids = [(await tx.enqueue(former)).id, (await tx.enqueue(current)).id]
  for (const value of [true, false])
    expect(await tx.signal(current, ids, 'decided', value)).toEqual({ matched: 1, applied: 1 })
  await t.sql.query('commit')
  expect(log.facts).toEqual([{ code: 'signal-to-other-kind', id: ids[0], kind: 'review' }])
})

test('only a missed id causes a lookup, and an unknown one causes no warning', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  using statements = watchStatements(t.schema)
  const { id } = await t.mill.enqueue(current)
  await t.mill.signal(current, [id, id], 'decided', true)
  expect(statements.count('job_of_other_kind')).toBe(0)
  await t.mill.signal(current, [id, '01JXQ000000000000000000001'], 'decided', true)
  expect(statements.count('job_of_other_kind')).toBe(1)
  expect(log.messages).toEqual([])
})
