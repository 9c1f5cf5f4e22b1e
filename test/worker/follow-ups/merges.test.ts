import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import { mail, mailsOf, runOnce, runToEnd } from './campaign.ts'
import type { Campaign } from './campaign.ts'

async function enqueueAndFailOnce(run: Campaign): Promise<void> {
  await run.enqueue(mail, `run ${run.number}`, { name: `mail ${run.number}` })
  run.carry.next += 1
  if (run.number === 1) throw new Error('try again')
}

test.each([
  [['replace'], ['run 2']],
  [['reset'], ['run 2']],
  [['continue'], ['run 1', 'run 2']],
  [['change'], ['run 1', 'run 2']],
  [['replace', 'change'], ['run 2']],
  [['reset', 'change'], ['run 2']],
])('saved calls stay unless a merge makes the job start over: %j', async (merges, expected) => {
  await using bench = await manualSetup()
  const decisions = [...merges]
  const merging = defineJob('campaign', {
    carry: { next: 0 },
    dedup: { key: 'key', keepBackoff: false },
    merge(existing, incoming) {
      const decision = decisions.shift()
      if (decision === 'replace') return 'replace'
      if (decision === 'change') return { input: undefined, carry: { next: 7 } }
      return decision === 'reset' ? incoming : existing
    },
  })
  const { id } = await bench.mill.enqueue(merging)
  await runOnce(bench, id, enqueueAndFailOnce)
  await Promise.all(merges.map(() => bench.mill.enqueue(merging)))
  await runToEnd(bench, id, enqueueAndFailOnce)
  expect(await mailsOf(bench)).toEqual(expected)
})
