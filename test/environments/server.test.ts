// @module-tag slow
import { expect, test } from 'vitest'
import { freshDatabase } from '../support/database.ts'
import { checkAllFeatures } from './features/all.ts'
import { serverEnvironment } from './server-environment.ts'

test('every feature works on this server', async () => {
  await using database = await freshDatabase()
  await checkAllFeatures(serverEnvironment({ url: database.url, migrate: 'auto' }))
  expect.assertions(0)
})
