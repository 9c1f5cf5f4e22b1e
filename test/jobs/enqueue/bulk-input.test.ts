import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, typed } from '../../../src/index.ts'
import { prepareJob } from '../../../src/jobs/enqueue/new-job.ts'
import type { NewJob } from '../../../src/jobs/enqueue/new-job.ts'
import { newJobChunks } from '../../../src/jobs/enqueue/bulk-input.ts'
import { collect } from '../../support/collect.ts'
import { NOON } from '../../support/mill.ts'

const plain = defineJob('plain', { input: typed<string>() })
const slow = defineJob('slow', { input: z.string().refine(() => Promise.resolve(true)) })

function prepareFor(
  kind: typeof plain | typeof slow,
): (input: unknown) => NewJob | Promise<NewJob> {
  return (input) => prepareJob(kind, input, { options: {}, now: NOON, maxPayload: 1_000_000 })
}

const texts = (count: number, length = 1): readonly string[] =>
  Array.from({ length: count }, () => 'x'.repeat(length))

async function* waited(inputs: readonly string[]): AsyncGenerator<string, void> {
  yield* inputs
}

test.each([
  ['an array', texts(1_200), plain, [500, 500, 200]],
  ['long strings', texts(12, 100_000), plain, [5, 5, 2]],
  ['a source that may wait', waited(texts(3)), plain, [1, 1, 1]],
  ['a schema that waits', texts(3), slow, [1, 1, 1]],
  ['promises', texts(3).map((text) => Promise.resolve(text)), plain, [3]],
  ['nothing', [], plain, []],
] as const)(
  'the jobs of a bulk enqueue are prepared in chunks: %s',
  async (_what, inputs, kind, sizes) => {
    const chunks = await collect(newJobChunks(inputs, prepareFor(kind)))
    expect(chunks.map((chunk) => chunk.length)).toEqual(sizes)
    expect(chunks.flat().every(({ payload }) => payload.startsWith('"x'))).toBe(true)
  },
)
