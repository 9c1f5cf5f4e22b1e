import { expect, test } from 'vitest'
import { defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { setup } from '../support/mill.ts'
import { fail } from '../workflows/flows.ts'
import { OPTIONS, outputOf, start, takeLease } from './reports.ts'

const counting = defineJob('counting', { ...OPTIONS, output: typed<unknown>(), carry: 0 })

const advance = (run: Run): number => (run.carry = Number(run.carry) + 1)
const step = (run: Run, name: string): Promise<unknown> => run.step(name, () => null)

test.each(['failure', 'crash', 'pause'])(
  'equal chunks for new work are stored after a %s',
  async (cause) => {
    await using t = await setup()
    const id = await start(
      t.mill,
      async (run) => {
        run.emit('<')
        await step(run, 'a')
        while (Number(run.carry) < 4) {
          run.emit('.')
          if (advance(run) !== 2) continue
          if (cause === 'pause') return run.pause({ for: 1 })
          if (cause === 'crash') await run.checkpoint().then(() => takeLease(t, run.id))
          fail()
        }
        return run.emit('>')
      },
      counting,
    )
    expect((await outputOf(t.mill, id)).join('')).toBe('<....>')
  },
)

async function textOf(handler: (run: Run) => unknown): Promise<string> {
  await using t = await setup()
  return (await outputOf(t.mill, await start(t.mill, handler, counting))).join('')
}

test.each<[string, (run: Run) => unknown]>([
  ['no step', () => undefined],
  ['a new step', (run) => step(run, `step ${Number(run.carry)}`)],
  ['a new wait', (run) => run.sleep(`wait ${Number(run.carry)}`, 20)],
])(
  'a workflow that pauses stores an equal chunk for each carry, if %s follows',
  { tags: ['slow'] },
  async (_name, work) => {
    const text = await textOf(async (run) => {
      await step(run, 'a')
      run.emit('.')
      await work(run)
      return advance(run) < 3 && run.pause({ for: 1 })
    })
    expect(text).toBe('...')
  },
)

test(
  'a chunk before the first use of the carry is stored once, even if it varies',
  { tags: ['slow'] },
  async () => {
    const text = await textOf(async (run) => {
      run.emit(run.number)
      while (Number(run.carry) < 3) {
        run.emit('.')
        await step(run, `step ${Number(run.carry)}`)
        if (advance(run) < 3) fail()
      }
    })
    expect(text).toBe('1...')
  },
)

test('an equal chunk between the same steps is stored once, whatever the carry is', async () => {
  const text = await textOf(async (run) => {
    const count = advance(run)
    run.emit('<')
    run.emit(count)
    await step(run, 'a')
    if (count < 3) fail()
  })
  expect(text).toBe('<123')
})

test('a chunk in a step is stored once, whatever the carry is', async () => {
  const text = await textOf(async (run) => {
    const count = advance(run)
    await run.step('greet', () => run.emit('<'))
    run.emit('.')
    return count < 3 && run.pause({ for: 1 })
  })
  expect(text).toBe('<...')
})
