import { expect, test } from 'vitest'
import { markUnstored, unstoredReason } from '../../src/core/unstored-result.ts'
import { defineJob, jsonOf, typed } from '../../src/index.ts'
import { definitionOf } from '../../src/jobs/define/definition.ts'
import { createStoredValues } from '../../src/worker/run/services/stored-values.ts'

test('the stored marker never changes', () => {
  expect(markUnstored('é')).toBe('\r\t\r\t\r  \r\n\n\n\tnull')
  expect(unstoredReason(`[${markUnstored('é: 𝔘')}]`)).toBe('é: 𝔘')
  expect(unstoredReason(' \n\tnull')).toBeUndefined()
})

test.each([typed<unknown>(), jsonOf<unknown>()])(
  'a process of 0.7.0 reads the other fields of a result with a Set, and null for one that has no JSON',
  (result) => {
    const definition = definitionOf(defineJob('quote', { result }))
    const store = (value: unknown) =>
      createStoredValues(() => undefined).result(definition, value, { remarks: {} }) ?? ''
    const withSet = store({ total: 5, tags: new Set(['a']) })
    expect(unstoredReason(withSet)).toContain('tags: a Set')
    expect(JSON.parse(withSet)).toEqual({ total: 5, tags: {} })
    expect(JSON.parse(store({ id: 7n }))).toBeNull()
  },
)
