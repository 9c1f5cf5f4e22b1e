import { expect, onTestFinished, test, vi } from 'vitest'
import { open } from 'millrace'
import { setup } from './support/mill.ts'

test('an option beside env is ignored with a warning', async () => {
  await using t = await setup()
  vi.stubEnv('TEST_DATABASE_URL', t.url)
  onTestFinished(() => void vi.unstubAllEnvs())
  const logger = { error: vi.fn<() => void>(), warn: vi.fn<() => void>(), info() {}, debug() {} }
  const database = { env: 'TEST_DATABASE_URL', prefix: 'staging_' }
  await using _mill = await open(database, { schema: t.schema, logger })

  expect(JSON.stringify(logger.warn.mock.calls)).toMatch(/ignores fields beside env/)
})
