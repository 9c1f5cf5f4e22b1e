import { randomUUID } from 'node:crypto'

// Handlers that 0.7.0 has run without names. `saved-by-0.7.0.jsonl` has the rows that it stored for them.

export interface Tools {
  readonly carry: { next: number }
  readonly enqueue: (input: unknown, name: string) => Promise<void>
  readonly step: (name: string, fn: () => number) => Promise<unknown>
  /** Throws in the given runs of 0.7.0. */
  readonly failIn: (...runs: number[]) => void
  readonly wait: () => Promise<unknown>
}

type Program = (tools: Tools) => Promise<void>

/** Run 1 fails at item 3, and run 2 at item 4. */
function loop(items: readonly unknown[], order: string): Program {
  return async ({ carry, enqueue, failIn }) => {
    while (carry.next < items.length) {
      const index = carry.next
      const item = items[index]
      for (const action of order.split(' ')) {
        if (action === 'advance') carry.next += 1
        else if (action === 'fail') failIn(index === 3 ? 1 : 0, index === 4 ? 2 : 0)
        else await enqueue(typeof item === 'function' ? item() : item, `item ${index}`)
      }
    }
  }
}

function counter(input: () => unknown): Program {
  return async ({ carry, enqueue, failIn }) => {
    carry.next += 1
    await enqueue(input(), 'mail')
    failIn(1, 2)
  }
}

const ITEMS = [0, 1, 2, 3, 4, 5]
const six = (item: unknown): unknown[] => ITEMS.map(() => item)

/** Each program, with the number of its follow-ups. */
export const PROGRAMS: Readonly<Record<string, readonly [Program, number]>> = {
  'a loop that repeats its last item': [loop(ITEMS, 'enqueue fail advance'), 6],
  'a loop that advances first': [loop(ITEMS, 'advance enqueue fail'), 6],
  'a loop with identical inputs': [loop(six('tick'), 'enqueue fail advance'), 6],
  'a loop with random inputs that repeats nothing': [
    loop(six(randomUUID), 'enqueue advance fail'),
    6,
  ],
  'a list with an item twice': [loop([0, 1, 2, 3, 4, 1], 'enqueue advance fail'), 6],
  'a counter': [counter(() => 'same'), 1],
  'a counter with the time in its input': [counter(() => ({ at: new Date().toISOString() })), 1],
  'a counter with an expiry in its input': [counter(() => Date.now() + 86_400_001), 1],
  'a call before a loop': [
    async (tools) => {
      await tools.enqueue('begun', 'begun')
      await loop(ITEMS, 'enqueue advance fail')(tools)
    },
    7,
  ],
  'identical calls between steps': [
    async ({ carry, enqueue, step, failIn }) => {
      for (const name of 'abc') {
        await enqueue('tick', `before ${name}`)
        await step(name, () => (carry.next += 1))
      }
      failIn(1, 2)
    },
    3,
  ],
}

/** Nothing shows that the later call repeats the saved one. */
export const randomCounter: Program = counter(randomUUID)

export const beforeWait: Program = async ({ carry, enqueue, wait }) => {
  carry.next += 1
  await enqueue('ask', 'ask')
  await wait()
}
