import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const walk = defineJob('walk', { input: typed<string>(), carry: { page: 0 } })

type Walk = Run<typeof walk>

test.each<[string, (run: Walk) => unknown]>([
  ['at a pause', (run) => run.pause({ for: '1s' })],
  ['at a checkpoint', async (run) => run.checkpoint()],
])(
  'a carry that cannot be stored, %s, ends the job at once; the old one stays, and a redrive continues with it',
  async (_when, leave) => {
    await using bench = await manualSetup()
    const { mill, clock } = bench
    const seen: number[] = []
    const worker = mill.worker().handle(walk, (_input, run) => {
      seen.push(run.carry.page)
      if (seen.length === 3) return
      run.carry.page = 1
      if (seen.length === 1) return run.pause({ for: '1s' })
      corruptCarry(run)
      return leave(run)
    })
    const { id } = await mill.enqueue(walk, 'x')
    await worker.start()
    await until(async () => (await mill.jobs.get(id))?.run === 1)
    await until(async () => {
      clock.advance(1_000)
      return (await mill.jobs.get(id))?.state === 'dead'
    })
    expect(await mill.jobs.get(id)).toMatchObject({
      reason: 'gave-up',
      run: 2,
      error: { message: expect.stringMatching(/^the carry cannot be stored: page: .*bigint/) },
    })
    await mill.jobs.retry(id)
    await until(() => seen.length === 3)
    expect(seen).toEqual([0, 1, 1])
  },
)

// A caller without types.
function corruptCarry(run: Walk): void {
  Reflect.set(run.carry, 'page', 1n)
}
