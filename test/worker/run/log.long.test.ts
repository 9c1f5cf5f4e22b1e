import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from 'millrace'
import { collect } from '../../support/collect.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const PROGRAM = fileURLToPath(new URL('logging-worker.mjs', import.meta.url))
const report = defineJob('report', { lease: '3s', retry: { backoff: { type: 'fixed', base: 1 } } })

test('the log of a run survives a kill, and the next run continues it', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(report)
  const lines = async () => (await collect(t.mill.jobs.log(id))).map(({ run, text }) => [run, text])
  const args = [PROGRAM, JSON.stringify({ url: t.url, schema: t.schema })]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  await until(async () => (await lines()).length === 2)
  child.kill('SIGKILL')

  await t.mill
    .worker()
    .handle(report, (_input, run) => run.log('done'))
    .start()
  await t.mill.jobs.wait(id)
  expect(await lines()).toEqual([
    [1, 'opened'],
    [1, 'reading'],
    [2, 'done'],
  ])
})
