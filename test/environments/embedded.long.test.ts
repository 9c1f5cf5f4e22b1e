import { expect, test } from 'vitest'
import { startPglite } from '../support/pglite.ts'
import { embedded } from './embedded-place.ts'
import { inFull } from './extent.ts'
import { live } from './life.ts'
import type { Look } from './place.ts'

test.each(inFull(['memory:']))(
  'every feature works in %s',
  { timeout: 120_000 },
  async (memory) => {
    await live(embedded(memory))
    expect.assertions(0)
  },
)

test(
  "every feature works in the caller's own PGlite, in its transactions, and with unusual names",
  { timeout: 120_000 },
  async () => {
    const instance = await startPglite()
    const names = { schema: 'Say "hé"; --', prefix: "it's " }
    const look: Look = async (text) =>
      (await instance.query<Readonly<Record<string, unknown>>>(text)).rows
    await live({
      ...embedded(instance, names, look),
      transaction: (work) => instance.transaction((tx) => work(tx)),
    })
    await instance.close()
    expect.assertions(0)
  },
)
