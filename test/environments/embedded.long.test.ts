import { expect, test } from 'vitest'
import { startPglite } from '../support/pglite.ts'
import { embeddedEnvironment } from './embedded-environment.ts'
import { onlyInFullMatrix } from './full-matrix.ts'
import { checkAllFeatures } from './features/all.ts'
import type { RunQuery } from './environment.ts'

test.each(onlyInFullMatrix(['memory:']))(
  'every feature works in %s',
  { timeout: 120_000 },
  async (memory) => {
    await checkAllFeatures(embeddedEnvironment(memory))
    expect.assertions(0)
  },
)

test(
  "every feature works in the caller's own PGlite, in its transactions, and with unusual names",
  { timeout: 120_000 },
  async () => {
    const instance = await startPglite()
    const names = { schema: 'Say "hé"; --', prefix: "it's " }
    const query: RunQuery = async (text) =>
      (await instance.query<Readonly<Record<string, unknown>>>(text)).rows
    await checkAllFeatures({
      ...embeddedEnvironment(instance, names, query),
      transaction: (work) => instance.transaction((tx) => work(tx)),
    })
    await instance.close()
    expect.assertions(0)
  },
)
