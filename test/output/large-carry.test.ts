import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { encodeJson } from '../../src/core/json.ts'
import { hash } from '../../src/worker/follow-ups/call-identity.ts'
import { CarryVersions } from '../../src/worker/output/carry-versions.ts'
import { setup } from '../support/mill.ts'
import { fail } from '../workflows/flows.ts'
import { OPTIONS, outputOf, start, takeLease } from './reports.ts'

const ids = Array.from({ length: 300 }, (_, index) => `customer-${index}`)
const listing = defineJob('listing', {
  ...OPTIONS,
  output: typed<unknown>(),
  carry: { ids, position: { next: 0 } },
})

// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the carry of `listing`
const positionOf = (run: Run) => (run.carry as { position: { next: number } }).position

test('a chunk does not encode a large carry, and a failure keeps the chunks before its last change', async () => {
  await using t = await setup()
  let encodings = 0
  const id = await start(
    t.mill,
    (run) => {
      const position = positionOf(run)
      const stringify = vi.spyOn(JSON, 'stringify')
      for (; position.next < ids.length; position.next += 1) {
        run.emit(position.next)
        if (run.number === 1 && position.next === 200) break
      }
      encodings += stringify.mock.calls.filter(([value]) => value?.ids !== undefined).length
      stringify.mockRestore()
      if (run.number === 1) fail()
    },
    listing,
  )
  expect(await outputOf(t.mill, id)).toEqual([...ids.keys()])
  expect(encodings).toBeGreaterThan(0)
  expect(encodings).toBeLessThan(20)
})

test('a replay skips the chunks that preceded the first step, each with its large carry', async () => {
  await using t = await setup()
  const id = await start(
    t.mill,
    async (run) => {
      for (const position = positionOf(run); position.next < 5; position.next += 1) run.emit('.')
      await run.step('a', () => null)
      if (run.number === 1) await takeLease(t, run.id)
    },
    listing,
  )
  expect((await outputOf(t.mill, id)).join('')).toBe('.....')
})

interface Carry {
  padding: string
  list: unknown[]
  map: Record<string, unknown>
}

class Point {
  x = 1
}

const value = fc.oneof(
  fc.jsonValue({ maxDepth: 2 }),
  fc.constantFrom(undefined, Number.NaN, -0, new Date(0), new Map(), new Point(), [], {}),
)
const CHANGES: readonly ((carry: Carry, value: unknown) => unknown)[] = [
  () => undefined,
  (carry, item) => carry.list.push(item),
  (carry) => carry.list.shift(),
  (carry, item) => (carry.list[0] = item),
  (carry) => (carry.list = [...carry.list]),
  (carry, item) => (carry.map['a'] = item),
  (carry, item) => (carry.map['constructor'] = item),
  (carry) => delete carry.map['a'],
  (carry) => (carry.map = Object.fromEntries(Object.entries(carry.map).toReversed())),
  (carry) => (carry.padding = carry.padding === '' ? 'x'.repeat(2_000) : ''),
]

test('after any changes, each version has the hash of the JSON at its time', async () => {
  const step = fc.tuple(fc.constantFrom(...CHANGES), value, fc.nat(9))
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), async (steps) => {
      const carry: Carry = { padding: 'x'.repeat(2_000), list: [], map: {} }
      const transactions: { committedCarry: string | undefined } = { committedCarry: undefined }
      function readText(): string | undefined {
        try {
          return transactions.committedCarry ?? encodeJson(carry)
        } catch {
          return undefined
        }
      }
      const versions = new CarryVersions({ carry, transactions }, readText)
      const seen = steps.map(([change, item, chance]) => {
        transactions.committedCarry = chance === 0 ? readText() : undefined
        change(carry, item)
        return { version: versions.current(), text: readText() }
      })
      for (const [index, { version, text }] of seen.entries()) {
        const before = seen[index - 1]
        expect(version.hash()).toBe(text && hash(text))
        if (text === undefined) continue
        expect(version === before?.version).toBe(text === before?.text)
      }
    }),
    { seed: 1 },
  )
})
