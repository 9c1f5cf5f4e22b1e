import { expect, test } from 'vitest'
import { defineHandlers, defineJob } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'

const report = defineJob('report')
const handlers = defineHandlers().handle(report, (_, run) =>
  run.pause({ for: Date.UTC(2030, 0, 1) }),
)
const CODE = 'timestamp-as-duration'

test('the log, jobs.explain and a finding give the kind, the mistake, its cure and the command, however long the jobs wait', async () => {
  const errors: unknown[] = []
  const logger = {
    error: (facts: object, message: string) => void errors.push({ ...facts, message }),
    warn() {},
    info() {},
    debug() {},
  }
  await using mill = await testMill({ database: await poolOfFile(), logger })
  const { id } = await mill.enqueue(report)
  await expect(mill.drain(handlers)).rejects.toThrow(CODE)
  await mill.drain(
    defineHandlers().handle(defineJob('other'), () => {}),
    { for: '30d' },
  )

  const cure = expect.stringContaining('Date')
  const command = `npx --no-install millrace jobs reschedule --kind report --waiting refused --delay 0s --schema ${mill.schema}`
  expect(errors).toMatchObject([
    {
      kind: 'report',
      job: id,
      error: cure,
      message: expect.stringMatching(`${CODE}.*${command}\`$`),
    },
  ])
  expect((await mill.jobs.explain(id)).reasons[0]).toEqual({
    code: 'refused',
    mistake: CODE,
    error: cure,
    isRepeatable: true,
    command,
  })
  expect((await mill.jobs.stats()).total.nextRetryAt).toBeNull()
  const findings = await mill.health.attention()
  expect(findings.find(({ rule }) => rule === 'runs-refused')).toMatchObject({
    level: 'error',
    subject: 'report',
    job: id,
    message: `1 job cannot continue, because a run was refused (${CODE}).`,
    error: cure,
    cure: expect.stringContaining(command),
  })
})
