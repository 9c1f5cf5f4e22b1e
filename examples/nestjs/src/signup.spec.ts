import { test } from 'node:test'
import assert from 'node:assert/strict'
import { Test } from '@nestjs/testing'
import { findHandlers, MILL, MILLRACE_OPTIONS } from 'millrace/nestjs'
import { testMill } from 'millrace/testing'
import { AppModule } from './app.module.js'
import { SignupController } from './signup.controller.js'

void test('a new user is welcomed', async () => {
  await using mill = await testMill()
  const builder = Test.createTestingModule({ imports: [AppModule] })
  builder.overrideProvider(MILL).useValue(mill)
  builder.overrideProvider(MILLRACE_OPTIONS).useValue({ worker: false })
  const app = await builder.compile()
  await app.init()

  await app.get(SignupController).signUp({ email: 'ada@example.org' })
  const [run] = await mill.drain(findHandlers(app))
  await app.close()

  assert.equal(run?.outcome, 'completed')
  assert.equal((await mill.jobs.get(run.id))?.state, 'completed')
})
