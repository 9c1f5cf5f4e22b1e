import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { ship } from './fixture.ts'
import type { Fixture } from './fixture.ts'
import type { Subject } from './subject.ts'

export function concurrentChecks<Tx>(
  { mill, counts }: Fixture,
  subject: Subject<Tx>,
): Record<string, () => Promise<void>> {
  const { transact, nest, insert } = subject
  type Failure = (tx: Tx) => Promise<unknown>
  const ofCalls: Failure[] = [{ id: 'no ULID' }, { queue: 'refused' }].map(
    (options) => (tx) => subject.inside(mill, tx).enqueue(ship, 'one', options),
  )
  // The second id is out of range, so its statement fails.
  const ofApplication: Failure[] = [undefined, 2 ** 40, 2].map((id) => async (tx) => {
    if (id !== undefined) await insert(tx, id)
    throw new Error('the card was refused')
  })
  let calls: Promise<unknown>[] = []

  async function failAmongCalls(tx: Tx, fail: Failure): Promise<void> {
    const one = (): Promise<unknown> => subject.inside(mill, tx).enqueue(ship, 'one')
    calls = [one(), fail(tx), one(), subject.inside(mill, tx).enqueueMany(ship, ['a', 'b']), one()]
    await Promise.all(calls)
  }

  return {
    async 'a rollback writes none of the concurrent calls, and the next transaction commits'() {
      for (const [index, fail] of [...ofCalls, ...ofApplication].entries()) {
        await assert.rejects(transact((tx) => failAmongCalls(tx, fail)))
        await transact(async (tx) => {
          await Promise.allSettled(calls)
          await insert(tx, 10 + index)
        })
        assert.deepEqual(await counts(), { orders: index + 1, jobs: 0 })
      }
    },

    ...(nest && {
      async 'if one of its concurrent calls fails, a nested transaction writes none'() {
        await transact(async (tx) => {
          for (const fail of ofCalls) {
            await assert.rejects(
              nest(tx, (inner) => failAmongCalls(inner, fail)),
              /ULID|check constraint/,
            )
            await Promise.allSettled(calls)
          }
          await insert(tx, 1)
        })
        assert.deepEqual(await counts(), { orders: 1, jobs: 0 })
      },
    }),

    ...(!subject.embedded && {
      async 'calls of two transactions do not wait for each other'() {
        let started = 0
        async function* inputs(): AsyncGenerator<string> {
          started += 1
          for (let waits = 0; waits < 2_000; waits += 1) {
            if (started === 2) return yield 'one'
            await setTimeout(5)
          }
        }
        const work = async (tx: Tx): Promise<void> =>
          void (await subject.inside(mill, tx).enqueueMany(ship, inputs()))
        await Promise.all([transact(work), transact(work)])
        assert.equal((await counts()).jobs, 2)
      },
    }),
  }
}
