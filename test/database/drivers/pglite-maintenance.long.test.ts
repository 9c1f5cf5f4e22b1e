import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob, open, typed } from 'millrace'

const PROGRAM = join(import.meta.dirname, '../../processes/killed-in-maintenance.mjs')
const KILLS = [
  ['vacuum', '2'],
  ['checkpoint', '20'],
  ['vacuum', '12'],
]

test('a kill during a vacuum or a checkpoint loses no acknowledged job', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-killed-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const ids: string[] = []
  for (const kill of KILLS) {
    const child = spawn(process.execPath, [PROGRAM, directory, ...kill], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const [output] = await Promise.all([text(child.stdout), once(child, 'exit')])
    expect(child.signalCode).toBe('SIGKILL')
    ids.push(...output.split('\n').filter(Boolean))
  }

  await using mill = await open(directory, { logger: false })
  await mill.jobs.remove({ kind: 'removed' })
  const lengths = new Map<string, number>()
  await mill
    .worker()
    .handle(
      defineJob('kept', { input: typed<string>() }),
      (body, run) => void lengths.set(run.id, body.length),
    )
    .run({ until: 'idle' })
  expect(ids.length).toBeGreaterThan(0)
  expect(ids.filter((id) => lengths.get(id) !== 40_000)).toEqual([])
})
