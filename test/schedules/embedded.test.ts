// @module-tag slow
import type { PGlite } from '@electric-sql/pglite'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { defineJob, open, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { startMigratedPglite } from '../support/pglite.ts'
import { until } from '../support/until.ts'
import { boundariesOf } from './fire/fired.ts'

let instance: PGlite
let mill: Mill

beforeAll(async () => {
  instance = await startMigratedPglite()
  mill = await open(instance, { migrate: 'auto', logger: false })
})

afterAll(async () => {
  await mill.close()
  await instance.close()
})

test('schedules fire on an embedded database, with and without a dedup key', async () => {
  const runs: string[] = []
  const plain = defineJob('plain', { input: typed<string>() })
  const keyed = defineJob('keyed', { input: typed<string>(), dedup: 'k' })
  await mill
    .worker()
    .handle(plain, (name) => void runs.push(name))
    .handle(keyed, (name) => void runs.push(name))
    .start()
  await mill.schedule('a', { every: '200ms', kind: plain, input: 'plain', overlap: 'allow' })
  await mill.schedule('b', { every: '200ms', kind: keyed, input: 'keyed' })
  await until(() => runs.filter((name) => name === 'plain').length >= 2)
  await until(() => runs.filter((name) => name === 'keyed').length >= 2)
  await mill.schedules.pause('a')
  const { id } = await mill.schedules.runNow('a')
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
  expect(await mill.schedules.prune([], { prefix: 'a' })).toEqual(['a'])
  const fired = await boundariesOf(mill, 'a')
  expect(new Set(fired).size).toBe(fired.length)
})
