import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineHandlers, defineJob } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'

const relay = defineJob('relay', { input: z.object({ hops: z.number().transform((n) => n + 1) }) })

test.each<[string, (input: { hops: number }, run: Run<typeof relay>) => unknown]>([
  ['run.restart', (input, run) => run.restart(input)],
  ['run.enqueue', (input, run) => run.enqueue(relay, input)],
  ['run.call', (input, run) => run.call(relay, input)],
])('what a handler passes to %s is parsed again', async (_name, pass) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const seen = new Set<number>()
  await mill.enqueue(relay, { hops: 0 })
  await mill.drain(
    defineHandlers().handle(relay, async (input, run) => {
      seen.add(input.hops)
      if (input.hops < 3) await pass(input, run)
    }),
  )

  expect([...seen]).toEqual([1, 2, 3])
})
