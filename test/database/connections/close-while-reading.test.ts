import { expect, test } from 'vitest'
import { ClosedError, defineJob, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import { numbered, orders } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })
// More than a statement takes, so that the first are written when the source stalls.
const MANY = 12_000

type Read = (mill: Mill, stall: () => Promise<void>) => Promise<unknown>

const CALLS: readonly (readonly [string, Read])[] = [
  [
    'enqueueMany',
    (mill, stall) =>
      mill.enqueueMany(
        visit,
        (async function* () {
          for (let number = 0; number < MANY; number += 1) yield number
          await stall()
        })(),
      ),
  ],
  [
    'publishMany',
    (mill, stall) =>
      mill.publishMany(
        orders,
        (async function* () {
          yield* numbered(1, MANY)
          await stall()
        })(),
      ),
  ],
]

test.each(CALLS)(
  'a client that closes while %s reads from a stalled source rolls back and closes',
  { tags: ['slow'] },
  async (_name, read) => {
    await using fixture = await manualSetup()
    const { mill, clock, sql } = fixture
    let isStalled = false
    const reading = read(mill, () => {
      isStalled = true
      return new Promise(() => undefined)
    })
    reading.catch(() => undefined)
    await until(() => isStalled)
    const closed = mill.close()
    clock.advance(30_000)
    await expect(reading).rejects.toBeInstanceOf(ClosedError)
    await closed
    const { rows } = await sql.query('select from jobs union all select from event_inbox')
    expect(rows).toEqual([])
  },
)

test('an enqueue whose source closes the client is rejected', async () => {
  await using fixture = await manualSetup()
  const { mill, clock } = fixture
  let isClosing = false
  const reading = mill.enqueueMany(
    visit,
    (async function* () {
      yield 1
      isClosing = true
      await mill.close()
      yield 2
    })(),
  )
  reading.catch(() => undefined)
  await until(() => isClosing)
  clock.advance(30_000)
  await expect(reading).rejects.toBeInstanceOf(ClosedError)
  await mill.close()
})
