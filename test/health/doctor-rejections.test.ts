import { expect, test } from 'vitest'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { createEngine } from '../../src/database/connect.ts'
import { createConnectionShortage } from '../../src/database/connections/connection-shortage.ts'
import { createOutageLog, reportOutage } from '../../src/database/connections/outage-log.ts'
import { translateError } from '../../src/database/drivers/errors/translate-error.ts'
import { runDiagnosis } from '../../src/health/doctor/run-diagnosis.ts'
import { DOCTOR_SESSION, LIMITS } from '../../src/health/doctor/check.ts'
import { readTargets } from '../../src/health/targets.ts'
import { DatabaseError, diagnose } from '../../src/index.ts'
import { executorOn } from '../support/executor.ts'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'

test.skipIf(pgBouncerVersion() === undefined).each(['scram-sha-256', 'md5', 'plain'])(
  'doctor does not blame a firewall when PgBouncer rejects a password (%s)',
  async (auth_type) => {
    await using t = await setup()
    await using pooler = await startPgBouncer(t.url, { mode: 'session', settings: { auth_type } })
    const url = new URL(pooler.url)
    url.password = 'wrong'
    const { findings } = await diagnose(url.href)
    expect(findings).toMatchObject([
      { code: 'unreachable', cure: expect.stringContaining('Check the user and password') },
    ])
  },
)

test("doctor does not blame the server for the client's own connections", async () => {
  await using t = await setup()
  await using executor = await executorOn({ url: t.url, schema: t.schema })
  executor.engine.limitConnections?.(0)
  const options = { targetOf: readTargets(undefined), machineNow: Date.now, limits: LIMITS }
  expect((await runDiagnosis(executor, options)).findings).toMatchObject([
    { code: 'unreachable', cure: expect.stringContaining('Raise connections in open()') },
  ])
})

test("the log tells the client's own connections from the limit of the server", async () => {
  await using t = await setup()
  await using engine = await createEngine(t.url)
  engine.limitConnections?.(0)
  const own = await engine.connect(DOCTOR_SESSION).catch((error: unknown) => error)
  if (!(own instanceof DatabaseError)) throw new Error('the engine has connected')
  const full = Object.assign(new Error('too many clients'), { code: '53300', severity: 'FATAL' })
  const ofServer = translateError(full, { statement: null, mayHaveApplied: false })

  using logged = notices('own')
  const [origin, clock] = [{ schema: 'own', prefix: '' }, createManualClock(0)]
  createConnectionShortage({ origin, clock, lanes: new Map() }).warn('read', own)
  const outages = createOutageLog(clock, false)
  for (const error of [own, own, ofServer]) {
    outages.failed('connect', error, origin)
    reportOutage(error)
  }
  expect(logged.messages).toEqual([
    expect.stringMatching(/^this client has reached its own limit .* raise the option connections/),
    expect.stringContaining('the database has no free connection'),
  ])
})
