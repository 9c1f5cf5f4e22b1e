import { expect, test } from 'vitest'
import { planResume } from '../../src/worker/output/marks.ts'
import type { Mark } from '../../src/worker/output/marks.ts'

const open: Mark = { type: 'open', segment: 's', step: null, index: 0 }

function resume(marks: readonly Mark[], { isCommitted }: { isCommitted: boolean }): string[] {
  const history = {
    parent: null,
    position: 1,
    total_bytes: 0,
    steps: null,
    retried_after: null,
    merged_after: null,
    progress: null,
    marks: JSON.stringify([[1, JSON.stringify(marks)]]),
    paused_runs: isCommitted ? '[1]' : null,
  }
  return planResume(history, {
    run: 2,
    carry: isCommitted ? 'new' : 'old',
    hasInitialCarry: () => false,
  }).marks.map(({ type }) => type)
}

test.each<Mark>([
  { type: 'pause', segment: 's', count: 1 },
  { type: 'save', segment: 's', count: 1, carry: 'new' },
  { type: 'restart' },
])('a crash between the mark $type and its commit discards the chunks', (mark) => {
  expect(resume([open, mark], { isCommitted: false })).toContain('reset')
  expect(resume([open, mark], { isCommitted: true })).not.toContain('reset')
})

test('the run after a restart makes it final, because the journal is trimmed later', () => {
  expect(resume([open, { type: 'restart' }], { isCommitted: true })).toEqual(['base'])
  expect(resume([{ type: 'base' }], { isCommitted: true })).toEqual([])
})
