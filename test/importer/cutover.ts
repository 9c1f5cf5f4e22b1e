import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, typed } from 'millrace'
import { expect } from 'vitest'
import { startMillrace } from '../support/command-line.ts'
import { until } from '../support/until.ts'
import type { Fixture } from './fixture.ts'

export interface Input {
  readonly n: number
}

export interface OldQueue {
  add(inputs: readonly Input[]): Promise<unknown>
  work(handle: (input: Input) => Promise<void>): Promise<unknown>
  /** Default: the command. */
  readonly startImport?: () => ChildProcess
}

const JOBS = 6_000

/** Moves jobs of the kind `mail` while workers of both queues run and importers are killed. */
export async function assertEachRunsOnce(fixture: Fixture, old: OldQueue): Promise<void> {
  const { startImport = () => startMillrace([...fixture.args, fixture.module]) } = old
  const ranInOldQueue: number[] = []
  const ranInMillrace: number[] = []
  const numbers = Array.from({ length: JOBS }, (_, n) => n)
  await old.add(numbers.map((n) => ({ n })))
  const mail = defineJob('mail', { input: typed<Input>(), queue: 'post' })
  await fixture.mill
    .worker({ concurrency: 50 })
    .handle(mail, ({ n }) => void ranInMillrace.push(n))
    .start()
  await old.work(async ({ n }) => {
    ranInOldQueue.push(n)
    await pause(50)
  })
  await until(() => ranInOldQueue.length > 0)
  const count = async (table: string): Promise<unknown> =>
    (await fixture.sql(`select count(*)::int as n from millrace.${table}`))[0]?.['n']

  let killed = 0
  for (let round = 0; round < 6; round += 1) {
    const before = await count('jobs')
    const child = startImport()
    const exit = once(child, 'exit')
    await until(async () => child.exitCode !== null || (await count('jobs')) !== before)
    // Each round hits another statement of a batch.
    await pause(round * 7)
    child.kill('SIGKILL')
    if ((await exit)[1] === 'SIGKILL') killed += 1
  }
  await until(
    async () => {
      await Promise.all([once(startImport(), 'exit'), once(startImport(), 'exit')])
      return ranInOldQueue.length + ranInMillrace.length >= JOBS
    },
    { ms: 200_000 },
  )
  await until(async () => (await once(startImport(), 'exit'))[0] === 0)
  await until(async () => (await count('finished')) === (await count('jobs')))

  process.stdout.write(
    `${JOBS} jobs: ${ranInOldQueue.length} ran in the old queue, ${ranInMillrace.length} in Millrace; ${killed} importers killed\n`,
  )
  expect([...ranInOldQueue, ...ranInMillrace].toSorted((a, b) => a - b)).toEqual(numbers)
  expect(ranInMillrace.length).toBeGreaterThan(0)
  expect(killed).toBeGreaterThan(0)
}
