// @module-tag slow
import { describe } from 'vitest'
import { createPgliteEngine } from '../../../src/database/drivers/pglite/pglite.ts'
import { startPglite } from '../../support/pglite.ts'
import { conformance } from './conformance.ts'

describe("the caller's own PGlite", () => {
  conformance(async () => {
    const instance = await startPglite()
    const engine = createPgliteEngine({ instance })
    return { engine, close: () => engine.close().then(() => instance.close()) }
  })
})
