import { expect, test } from 'vitest'
import { defineJob, defineStream, InvalidOptionError, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const visits = defineStream('visits', { data: typed<string>() })

test.each<[where: string, useLease: (mill: Mill, lease: number) => unknown]>([
  ['a kind', (_mill, lease) => defineJob('brief', { lease })],
  ['an enqueue', (mill, lease) => mill.enqueue(visit, 'a', { lease })],
  ['a queue', (mill, lease) => mill.queues.set('default', { lease })],
  ['a claim', (mill, lease) => mill.claim({ kinds: [visit], lease })],
  ['a lock', (mill, ttl) => mill.tryLock('x', { ttl })],
  [
    'a consumer',
    (mill, lease) => mill.subscribe(visits, { as: 'x', lease })[Symbol.asyncIterator]().next(),
  ],
])(
  'a lease that would end before the claim returns is rejected: of %s',
  async (_where, useLease) => {
    await using t = await setup()
    const attempt = async (): Promise<unknown> => useLease(t.mill, 1)
    await expect(attempt()).rejects.toThrow(InvalidOptionError)
    await expect(attempt()).rejects.toThrow(/got 1: .* Pass at least 10 ms/)
  },
)

test('a stored job runs even if its lease is shorter than the time it takes to reach its worker', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(visit, 'a')
  await t.sql.query('update ready set lease_ms = 1')
  await using worker = t.mill.worker().handle(visit, () => undefined)
  await worker.start()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  expect(await t.mill.jobs.get(id)).toMatchObject({ run: 1, failures: 0 })
})
