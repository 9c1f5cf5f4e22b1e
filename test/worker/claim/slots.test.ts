import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { handledKind } from '../../../src/worker/handlers.ts'
import { createSlots } from '../../../src/worker/claim/capacity/slots.ts'
import type { Slots } from '../../../src/worker/claim/capacity/slots.ts'

const heavy = defineJob('heavy')
const light = defineJob('light')

function createTestSlots(concurrency: number, heavyCap: number, mailCap: number): Slots {
  return createSlots({
    concurrency,
    kinds: new Map([
      ['heavy', handledKind(heavy, () => undefined, { concurrency: heavyCap })],
      ['light', handledKind(light, () => undefined)],
    ]),
    queueCaps: new Map([['mail', mailCap]]),
  })
}

test('the free slots of a kind in a queue are limited by both caps and by the worker', () => {
  const slots = createTestSlots(4, 2, 3)
  expect([slots.free(), slots.freeOfKind('heavy'), slots.freeOfQueue('mail')]).toEqual([4, 2, 3])
  slots.take('heavy', 'mail')
  expect([slots.free(), slots.freeOfKind('heavy'), slots.freeOfQueue('mail')]).toEqual([3, 1, 2])
  slots.take('light', 'other')
  slots.take('light', 'other')
  expect([slots.free(), slots.freeOfKind('heavy'), slots.freeOfQueue('mail')]).toEqual([1, 1, 1])
  slots.take('light', 'mail')
  expect([slots.free(), slots.freeOfKind('heavy'), slots.freeOfQueue('mail')]).toEqual([0, 0, 0])
  slots.release('heavy', 'mail')
  expect([slots.free(), slots.freeOfKind('heavy'), slots.freeOfQueue('mail')]).toEqual([1, 1, 1])
})

test('a kind or a queue without a cap has as many slots as the worker', () => {
  const slots = createTestSlots(4, 2, 3)
  expect([slots.freeOfKind('light'), slots.freeOfQueue('other')]).toEqual([4, 4])
})

test('after any sequence of taken and freed slots no count is negative, above its cap, or lost', async () => {
  const runs = fc.array(
    fc.record({
      kind: fc.constantFrom('heavy', 'light'),
      queue: fc.constantFrom('mail', 'other', 'third'),
      leaves: fc.boolean(),
    }),
    { maxLength: 200 },
  )
  await fc.assert(
    fc.property(runs, (steps) => {
      const slots = createTestSlots(5, 2, 3)
      const inside: { kind: string; queue: string }[] = []
      for (const { kind, queue, leaves } of steps) {
        const first = inside[0]
        if (leaves && first !== undefined) {
          inside.shift()
          slots.release(first.kind, first.queue)
        } else if (slots.freeOfKind(kind) > 0 && slots.freeOfQueue(queue) > 0) {
          inside.push({ kind, queue })
          slots.take(kind, queue)
        }
        const heavies = inside.filter((each) => each.kind === 'heavy').length
        const mails = inside.filter((each) => each.queue === 'mail').length
        expect(slots.busy).toBe(inside.length)
        expect(slots.free()).toBe(5 - inside.length)
        expect(slots.freeOfKind('heavy')).toBe(Math.min(2 - heavies, slots.free()))
        expect(slots.freeOfQueue('mail')).toBe(Math.min(3 - mails, slots.free()))
      }
    }),
  )
})
