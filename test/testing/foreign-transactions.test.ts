import { defineHandlers, defineJob } from 'millrace'
import { testMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { warningsInto } from '../support/warnings.ts'

const [signUp, welcome] = [defineJob('sign-up'), defineJob('welcome')]

test("the embedded test client refuses a server's transaction, but not its own", async () => {
  const warnings: string[] = []
  await using mill = await testMill({ logger: warningsInto(warnings) })
  await mill.enqueue(signUp)
  const handlers = defineHandlers()
    .handle(signUp, (_input, run) =>
      run.transaction((tx) => mill.in({ query: tx.query }).enqueue(welcome)),
    )
    .handle(welcome, () => undefined)
  expect(await mill.drain(handlers)).toHaveLength(2)
  expect(warnings).toEqual([])

  await using t = await setup()
  await t.sql.query('begin')
  expect(() => mill.in(t.sql)).toThrow('testMill({ database })')
  await t.sql.query('rollback')
})

test(
  'with the option database, the test sees the job, and nothing warns',
  { tags: ['slow'] },
  async () => {
    const warnings: string[] = []
    await using t = await setup()
    await using mill = await testMill({ database: t.url, logger: warningsInto(warnings) })
    await t.sql.query('begin')
    await mill.in(t.sql).enqueue(welcome)
    await t.sql.query('commit')
    expect(await mill.enqueued(welcome)).toHaveLength(1)
    expect(warnings).toEqual([])
  },
)
