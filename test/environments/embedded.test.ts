// @module-tag slow
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from 'millrace'
import { collect } from '../support/collect.ts'
import { embeddedEnvironment } from './embedded-environment.ts'
import { checkAllFeatures } from './features/all.ts'

test(
  'every feature works in a directory, and its data is kept when it is reopened',
  { timeout: 120_000 },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-environment-'))
    try {
      await checkAllFeatures(embeddedEnvironment(`file:${directory}/data`))
      await using mill = await open(`file:${directory}/data`, { logger: false, durable: false })
      const jobs = await collect(mill.jobs.list({ kind: 'echo', state: 'completed' }))
      expect(jobs.length).toBeGreaterThan(5)
      expect((await mill.streams.list())[0]).toMatchObject({ stream: 'orders', head: 5 })
    } finally {
      rmSync(directory, { recursive: true, force: true })
    }
  },
)
