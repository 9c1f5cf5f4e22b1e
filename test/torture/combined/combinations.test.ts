import { expect, test } from 'vitest'
import {
  combinationOf,
  combinationText,
  conflictOf,
  coveringArray,
  parseCombination,
  tuplesOf,
} from './combinations.ts'
import { DIMENSIONS } from './dimensions.ts'
import { shrink } from './shrink.ts'

// Three covering arrays take a minute of CPU time, which is several on a busy machine.
const CPU_BOUND = { tags: ['slow'], timeout: 600_000 }

test('a seed determines valid combinations with every valid pair', CPU_BOUND, () => {
  const rows = coveringArray(7, 2)
  expect(rows.filter(conflictOf)).toEqual([])
  expect(coveringArray(7, 2)).toEqual(rows)
  expect(coveringArray(8, 2)).not.toEqual(rows)

  const covered = new Set(rows.flatMap((row) => tuplesOf(row, 2)))
  const features = Object.entries(DIMENSIONS).flatMap(([name, values]) =>
    values.map((value) => `${name}=${value}`),
  )
  const valid = features
    .flatMap((one, index) => features.slice(index).map((other) => combinationOf([one, other])))
    .filter((combination) => conflictOf(combination) === undefined)
  expect(valid.flatMap((each) => tuplesOf(each, 2)).filter((pair) => !covered.has(pair))).toEqual(
    [],
  )
  expect(new Set(rows.flatMap((row) => tuplesOf(row, 1)))).toEqual(new Set(features))
})

test('a combination with an unknown or a conflicting feature is rejected', () => {
  expect(() => parseCombination('dedup=life')).toThrow('"dedup=life" is not in dimensions.ts')
  expect(() => parseCombination('hook=yes')).toThrow('Use one of: hook=none, hook=set')
  expect(() => parseCombination('hooks=set')).toThrow('Use one of: event, ')
  expect(() => parseCombination('event=timeout')).toThrow('event=timeout,timeout=none')
})

test('a failure shrinks to the features that it needs, also if either of two suffices', async () => {
  const failing = parseCombination(
    'event=timeout,timeout=set,dedup=rerun,limit=group-1,hook=set,carry=position',
  )
  const smallest = await shrink(failing, (candidates) =>
    Promise.resolve(
      candidates.filter(
        ({ event, dedup, limit }) =>
          event === 'timeout' && (dedup === 'rerun' || limit === 'group-1'),
      ),
    ),
  )
  expect(combinationText(smallest)).toBe('event=timeout,limit=group-1,timeout=set')
})
