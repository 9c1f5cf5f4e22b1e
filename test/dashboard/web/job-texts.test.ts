import { expect, test } from 'vitest'
import type {
  EntryResponse,
  JobDetailsResponse,
  StepResponse,
} from '../../../src/dashboard/api-types/jobs.ts'
import { entryText } from '../../../src/dashboard/web/pages/job/entry-text.ts'
import { explainJob } from '../../../src/dashboard/web/pages/job/explain-job.ts'
import { stripOf } from '../../../src/dashboard/web/pages/job/strip-marks.ts'
import { stepText } from '../../../src/dashboard/web/pages/job/step-text.ts'
import { createAxis } from '../../../src/dashboard/web/pages/job/timeline-axis.ts'
import { timelineRows } from '../../../src/dashboard/web/pages/job/timeline-rows.ts'
import { rewrite } from '../../../src/dashboard/secrets/redaction.ts'

const NOW = Date.parse('2026-12-20T14:28:04.000Z')
const at = (seconds: number): string => new Date(NOW + seconds * 1_000).toISOString()

const JOB: JobDetailsResponse = {
  id: '01KD5ZM0G4T8Q3V6W9X2Y5Z7AB',
  kind: 'sync-crm',
  queue: 'partners',
  state: 'pending',
  waiting: 'retrying',
  priority: 5,
  createdAt: at(-1_560),
  dueAt: at(246),
  startedAt: null,
  finishedAt: null,
  run: 4,
  failures: 4,
  failureLimit: 10,
  worker: null,
  reason: null,
  error: null,
  expiresAt: null,
  keptUntil: null,
  leaseEndsAt: null,
  cancelRequestedAt: null,
  progress: null,
  schedule: null,
  by: null,
  why: null,
  traceId: null,
  dedupKey: null,
  input: null,
  carry: null,
  result: null,
  attachment: null,
  note: null,
}

const ENTRY: EntryResponse = {
  outcome: 'retried',
  at: at(-600),
  run: 1,
  worker: 'app-3:4121',
  startedAt: at(-660),
  durationMs: 60_000,
  dueAt: at(246),
  failures: 1,
  recoveredBy: null,
  reason: null,
  decision: null,
  by: null,
  why: null,
  note: null,
  attachment: null,
  error: null,
}

const notDue = { code: 'not-due', text: 'It is due later.', job: null }
const paused = { code: 'queue-paused', text: 'The queue partners is paused', job: null }

test('the first sentence about a job says why it does not run, then all other reasons', () => {
  const explain = { summary: '', reasons: [notDue, paused] }
  expect(explainJob({ job: JOB, explain }, NOW)).toBe(
    `It runs again at ${at(246)}, in 4 min 6 s. It has 4 failures; the limit is 10. The queue partners is paused.`,
  )
  expect(explainJob({ job: JOB, explain: { summary: '', reasons: [] } }, NOW)).toContain(
    'any moment',
  )
})

function text(job: Partial<JobDetailsResponse>): string {
  return explainJob({ job: { ...JOB, ...job }, explain: { summary: '', reasons: [] } }, NOW)
}

test('a job that ended or runs is explained by what happened to it', () => {
  const end = { finishedAt: at(-10), startedAt: at(-15), waiting: null, dueAt: null }
  expect(text({ ...end, state: 'dead', reason: 'failed', failures: 1, failureLimit: 1 })).toBe(
    `It has been dead since ${at(-10)}. It failed once; the limit is 1.`,
  )
  expect(text({ ...end, state: 'cancelled', by: 'ada', why: 'a test' })).toBe(
    `ada cancelled it at ${at(-10)}: “a test”.`,
  )
  expect(text({ ...end, state: 'cancelled' })).toBe(`It was cancelled at ${at(-10)}.`)
  expect(
    text({ state: 'running', startedAt: at(-42), cancelRequestedAt: at(-3), worker: 'w' }),
  ).toBe(
    'It has been running for 42 s in w. Cancellation was requested 3 s ago, but the handler has not stopped yet.',
  )
})

test('a decision names who made it and why; without a name it only says what happened', () => {
  const decision = {
    ...ENTRY,
    outcome: 'rescheduled',
    dueAt: ENTRY.at,
    by: 'ada',
    why: 'it is over',
  }
  expect(entryText(decision)).toMatchObject({
    title: 'ada set it to run now',
    detail: '“it is over”',
  })
  expect(entryText({ ...decision, by: null, dueAt: at(9), why: null })).toMatchObject({
    title: `It was set to run at ${at(9)}`,
    detail: null,
  })
})

test('the strip has one linear scale from the first moment to the next run', () => {
  const strip = stripOf(JOB, { entries: [ENTRY], isComplete: true, now: NOW })
  expect(strip.runs.map(({ kind }) => kind)).toEqual(['failed', 'next'])
  expect(strip.runs[0]?.left).toBeCloseTo((900 / 1_806) * 100)
  expect(strip.runs[1]?.left).toBe(100)
  expect(strip.now).toBeCloseTo((1_560 / 1_806) * 100)
  expect(strip.marks.map((mark) => mark.at)).toEqual([
    null,
    NOW + 246_000,
    NOW - 1_560_000,
    NOW - 660_000,
  ])
})

test('marks that would overlap are omitted, and a job that was just created has a strip too', () => {
  const job = { ...JOB, createdAt: at(0), dueAt: at(0) }
  const strip = stripOf(job, { entries: [], isComplete: true, now: NOW })
  expect(strip.marks).toHaveLength(1)
  expect(strip.runs).toEqual([])
})

test.each([
  [0.044, '44 ms'],
  [1.4, '1.4 s'],
  [750, '12 min 30 s'],
])('a completed run of %d seconds is shown as %s, as in its journal entry', (seconds, text) => {
  const job = { ...JOB, state: 'completed', startedAt: at(-seconds), finishedAt: at(0) } as const
  expect(explainJob({ job, explain: { summary: '', reasons: [] } }, NOW)).toContain(
    `Run 4 took ${text}.`,
  )
})

const STOCK = rewrite([], () => 'stock')
const STEP: StepResponse = {
  entry: 1,
  name: STOCK,
  type: 'step',
  outcome: 'waiting',
  startedAt: at(-40),
  finishedAt: null,
  until: null,
  signal: null,
  value: null,
  error: null,
  child: null,
  children: null,
}
const LOST_ATTEMPT = { attempt: 1, startedAt: null, finishedAt: at(-16), error: null }

/** The timeline after a shutdown and then a crash. */
function interruptedTimeline(step: StepResponse, isRunning: boolean) {
  const items = [
    { ...ENTRY, run: 2, outcome: 'stale-recovered', startedAt: at(-27), at: at(-16) },
    { ...ENTRY, run: 1, outcome: 'released', startedAt: at(-41), at: at(-28) },
  ]
  const runningSteps = isRunning ? [{ name: STOCK, entry: 1, attempt: 2, startedAt: at(-15) }] : []
  const explain = { summary: '', reasons: [], runningSteps }
  const journal = { items, next: null, looked: null }
  const rows = timelineRows({ job: JOB, explain, journal, steps: [step], children: [] }, NOW)
  const bars = rows.flatMap(({ name, bars }) =>
    bars.map(
      ({ tone, from, to }) => `${name} ${tone} ${(from - NOW) / 1_000}..${(to - NOW) / 1_000}`,
    ),
  )
  return { bars, folds: createAxis(rows.flatMap((row) => row.bars)).folds }
}

test('a step that hangs through a shutdown and a crash is drawn from its first start', () => {
  expect(interruptedTimeline({ ...STEP, failedAttempts: [LOST_ATTEMPT] }, true)).toEqual({
    bars: [
      'Run 1 faint -41..-28',
      'stock dead -40..-16',
      'stock running -15..0',
      'Run 2 faint -27..-16',
    ],
    folds: [],
  })
})

test('interrupted runs are not shortened once the first start of their step is overwritten', () => {
  const ended = { outcome: 'completed', startedAt: at(-15), finishedAt: at(-14) } as const
  const { bars, folds } = interruptedTimeline(
    { ...STEP, ...ended, failedAttempts: [LOST_ATTEMPT] },
    false,
  )
  expect(bars.slice(2)).toEqual(['stock dead -16..-16', 'stock completed -15..-14'])
  expect(folds).toEqual([])
})

test.each([false, true])(
  'an interrupted attempt is grey, and ends with its run (running again: %s)',
  (isRunning) => {
    expect(interruptedTimeline(STEP, isRunning).bars).toContain('stock faint -40..-28')
  },
)

test.each([
  [4, 0, '4 failed attempts took 4.0 s'],
  [8, 4, '8 failed attempts took 8.0 s'],
  [10, 4, '10+ failed attempts'],
])(
  '%i kept attempts count after a manual retry, without the time between them',
  (length, failures, text) => {
    const failedAttempts = Array.from({ length }, (_, index) => ({
      attempt: (index % 4) + 1,
      startedAt: at(index * 60 - 900),
      finishedAt: at(index * 60 - 899),
      error: null,
    }))
    const step: StepResponse = {
      ...STEP,
      outcome: 'completed',
      finishedAt: at(-39),
      failures,
      failedAttempts,
    }
    expect(stepText(step, NOW, true).text).toBe(`took 1.0 s; ${text}`)
  },
)
