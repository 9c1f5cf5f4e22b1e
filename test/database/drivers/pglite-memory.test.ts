import { describe } from 'vitest'
import { createPgliteEngine } from '../../../src/database/drivers/pglite/pglite.ts'
import { conformance } from './conformance.ts'

describe('PGlite in memory', () => {
  conformance(async () => {
    const engine = createPgliteEngine({ memory: true })
    return { engine, close: () => engine.close() }
  })
})
