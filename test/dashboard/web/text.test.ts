import { expect, test } from 'vitest'
import {
  distanceText,
  durationText,
  percentileText,
} from '../../../src/dashboard/web/format/duration.ts'
import { cureParts } from '../../../src/core/format/cure-parts.ts'
import { foldFrames } from '../../../src/dashboard/web/format/fold-frames.ts'
import { indentJson } from '../../../src/dashboard/web/format/indent-json.ts'
import {
  fullTimeText,
  shortTimeText,
  formatTimestamps,
} from '../../../src/dashboard/web/format/moment.ts'
import { countText, percentText, pluralize } from '../../../src/dashboard/web/format/numbers.ts'
import { topOf } from '../../../src/dashboard/web/format/scale.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

test.each([
  [0, '0 ms', '0 s'],
  [398, '398 ms', '0.4 s'],
  [999.7, '1.0 s', '1 s'],
  [5_040, '5.0 s', '5 s'],
  [9_960, '10 s', '10 s'],
  [61 * SECOND, '61 s', '61 s'],
  [246 * SECOND, '4 min 6 s', '4 min 6 s'],
  [26 * MINUTE + 12 * SECOND, '26 min 12 s', '26 min'],
  [HOUR - 1, '1 h', '1 h'],
  [2 * HOUR + 14 * MINUTE, '2 h 14 min', '2 h 14 min'],
  [14 * HOUR + 20 * MINUTE, '14 h 20 min', '14 h'],
  [DAY - 1, '1 d', '1 d'],
  [3 * DAY + 4 * HOUR, '3 d 4 h', '3 d 4 h'],
  [400 * DAY + HOUR, '400 d 1 h', '400 d'],
])('%d ms is written as %s, and as a distance %s', (ms, duration, distance) => {
  expect(durationText(ms)).toBe(duration)
  expect(distanceText(ms)).toBe(distance)
  expect(distanceText(-ms)).toBe(distance)
})

test('a time is as short as it can be without ambiguity', () => {
  const timeContext = { now: Date.parse('2026-12-20T14:28:04Z'), zone: 'utc' } as const
  const text = (at: string): string => shortTimeText(Date.parse(at), timeContext)
  expect(text('2026-12-20T02:30:00Z')).toBe('02:30:00')
  expect(text('2026-12-21T01:00:00Z')).toBe('01:00:00')
  expect(text('2026-12-18T14:27:00Z')).toBe('Fri 14:27')
  expect(text('2026-11-02T14:27:00Z')).toBe('2 Nov 14:27')
  expect(text('2025-11-02T14:27:00Z')).toBe('2 Nov 2025')
  expect(shortTimeText(Number.POSITIVE_INFINITY, timeContext)).toMatch(/\d/)
  expect(fullTimeText(timeContext.now, 'utc')).toBe('2026-12-20 14:28:04.000 UTC')
  expect(formatTimestamps('due since 2026-12-20T14:00:01.123Z.', timeContext)).toBe(
    'due since 14:00:01.',
  )
})

test('a count that reached its cap says so, and one thing has no plural', () => {
  expect(countText({ value: 100_000, exact: false })).toBe('100,000+')
  expect(pluralize(1, 'job')).toBe('1 job')
  expect(pluralize({ value: 1, exact: false }, 'job')).toBe('1+ jobs')
  expect([0, 0.0004, 0.0796, 0.0996, 1].map(percentText)).toEqual([
    '0',
    '< 0.1 %',
    '8.0 %',
    '10 %',
    '100 %',
  ])
})

const of = (p95: number) => ({ p50: 0, p95, p99: p95 })

test('a percentile has one unit, and says if it is rough', () => {
  expect(
    [117, 1_112, 162_000, 1_500_000, 9_720_000].map((ms) => percentileText(of(ms), 'p95')),
  ).toEqual(['117 ms', '1.1 s', '2.7 min', '25 min', '2.7 h'])
  expect(percentileText({ ...of(2_425), isRough: true }, 'p95')).toBe('roughly 2.4 s')
})

test('a scale starts at 0 and ends at a round number above the largest value', () => {
  expect([[], [0], [3], [7], [331], [2_650], [1_000_000]].map(topOf)).toEqual([
    1, 1, 3, 8, 400, 3_000, 1_000_000,
  ])
})

test('frames of packages and of Node are folded into one line', () => {
  const stack = [
    'FetchError: status 503',
    '    at push (file:///app/dist/crm.js:41:17)',
    '    at async request (/app/node_modules/got/index.js:1:1)',
    '    at process.processTicksAndRejections (node:internal/process/task_queues:105:5)',
    '    at async sync (file:///app/dist/sync.js:12:5)',
    '    at async run (file:///app/node_modules/millrace/dist/index.js:1:1)',
  ].join('\n')
  expect(foldFrames(stack).map(({ text }) => text)).toEqual([
    'FetchError: status 503',
    '    at push (file:///app/dist/crm.js:41:17)',
    '    at 2 frames of node_modules and Node',
    '    at async sync (file:///app/dist/sync.js:12:5)',
    '    at 1 frame of node_modules',
  ])
})

test('an inline function of the application is not folded, and a built-in is', () => {
  const own = [
    '    at <anonymous> (/app/jobs.ts:13:55)',
    '    at Object.<anonymous> (/app/a.js:1:1)',
  ]
  const stack = [...own, '    at Array.map (<anonymous>)'].join('\n')
  expect(foldFrames(stack).map(({ text }) => text)).toEqual([...own, '    at 1 frame of Node'])
})

test('JSON is indented, and its values stay as they are stored', () => {
  const text =
    '{"id":12345678901234567890123,"plan":{"seats":14,"x":[1,2]},"a":[],"t":"a,{\\"b\\""}'
  expect(indentJson(text)).toBe(`{
  "id": 12345678901234567890123,
  "plan": {
    "seats": 14,
    "x": [1, 2]
  },
  "a": [],
  "t": "a,{\\"b\\""
}`)
  expect(indentJson('{}')).toBe('{}')
  expect(indentJson('"a\u202Eb"')).toBe('"a\\u202eb"')
  expect(indentJson('"text"')).toBe('"text"')
  expect(indentJson('[1,2]')).toBe('[\n  1,\n  2\n]')
})

test('unclosed brackets and invalid JSON are indented too, with bounded output', () => {
  expect(indentJson('['.repeat(60_000)).length).toBeLessThan(10_000_000)
  expect(indentJson('}}] "abc')).toContain('"abc')
})

test.each(['mail', 'github.push', "'a. B'", String.raw`'it'\''s. So'`])(
  'the commands of a cure are separated from its sentences, with the name %s',
  (name) => {
    const command = `npx --no-install millrace jobs list --kind ${name}`
    expect(cureParts(`Look: ${command}. Then: ${command}`)).toEqual([
      { text: 'Look: ', isCommand: false },
      { text: command, isCommand: true },
      { text: 'Then: ', isCommand: false },
      { text: command, isCommand: true },
    ])
  },
)
