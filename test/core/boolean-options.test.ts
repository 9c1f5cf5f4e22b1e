import { expect, test } from 'vitest'
import { coerceBoolean } from '../../src/core/options.ts'
import { defineJob, migrations } from '../../src/index.ts'
import { setup } from '../support/mill.ts'

const report = defineJob('report')

/** Options from a caller without types. */
function untyped(options: Record<string, unknown>): object {
  return options
}

test.each([true, 1, 'true', '1', 'yes', '--dry-run'])('%j turns an option on', (value) => {
  expect(coerceBoolean(value)).toBe(true)
})

test.each([false, 0, null, undefined, '', 'false', 'False ', '0', 'no', 'off'])(
  '%j turns an option off',
  (value) => {
    expect(coerceBoolean(value)).toBe(false)
  },
)

test.each([
  [{ force: 'false' }, 'running'],
  [{ force: 'undefined' }, 'running'],
  [{ force: 'true', dryRun: 'undefined' }, 'running'],
  [{ force: 'true' }, 'cancelled'],
  [{ force: 1, dryRun: 1 }, 'running'],
  [{ force: 1, dryRun: 'false' }, 'cancelled'],
])('cancel with %j leaves a running job %s', async (options, state) => {
  await using bench = await setup()
  const { id } = await bench.mill.enqueue(report)
  await bench.mill.claim({ kinds: [report], lease: '10m' })
  await bench.mill.jobs.cancel(id, untyped(options))
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state })
})

test.each(['true', 1])('grants with dryRun: %j only returns the statements', async (dryRun) => {
  // Neither the role nor the tables exist, so a write would fail.
  await using tables = migrations('memory:')
  expect(await tables.grants('app', untyped({ dryRun }))).toEqual(
    await tables.grants('app', { dryRun: true }),
  )
})

test('applyOptions reads a string in dryRun, as the other changes do', async () => {
  await using bench = await setup()
  const { id } = await bench.mill.enqueue(report)
  const moved = defineJob('report', { queue: 'slow' })
  await bench.mill.jobs.applyOptions(moved, {}, untyped({ dryRun: 'true' }))
  expect(await bench.mill.jobs.get(id)).toMatchObject({ queue: 'default' })
  await bench.mill.jobs.applyOptions(moved, {}, untyped({ dryRun: 'false' }))
  expect(await bench.mill.jobs.get(id)).toMatchObject({ queue: 'slow' })
})

test('a string is rejected as an integer, with the fix', async () => {
  await using bench = await setup()
  expect(() => bench.mill.worker(untyped({ concurrency: '5' }))).toThrow('use Number()')
})
