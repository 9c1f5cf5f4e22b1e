import { expect, test } from 'vitest'
import {
  hideQueryValues,
  hideQueryValuesInStack,
  messageLine,
} from '../../src/core/query-errors.ts'
import { recordError, shortenError } from '../../src/core/recorded-error.ts'
import type { RecordedError } from '../../src/core/recorded-error.ts'
import { hideInText } from '../../src/core/secrets/hide-in-text.ts'
import { errorKey } from '../../src/jobs/inspect/dead/error-key.ts'
import { CallFailedError, StepFailedError } from '../../src/worker/steps/step-errors.ts'
import {
  drizzleError,
  DUPLICATE,
  knexError,
  mikroOrmError,
  MISSING,
  PRISMA_HEADINGS,
  prismaError,
} from '../support/query-errors.ts'

const VALUE = 'a PRIVATE\n}\n\nPRIVATE\n    at PRIVATE\nCaused by: Error: PRIVATE é'

/** The error as a job, a failed attempt, a workflow and its parent record it. */
function recordsOf(thrown: Error): readonly RecordedError[] {
  const own = recordError(thrown)
  const error = recordError(new StepFailedError('save', own))
  const parent = recordError(new CallFailedError('child', { id: 'A1', state: 'dead', error }))
  return [own, shortenError(own), error, parent]
}

function visibleText(error: RecordedError): string {
  const messages = [error, ...(error.causes ?? [])].map(({ message }) => hideQueryValues(message))
  return [...messages, hideQueryValuesInStack(error.stack ?? '', error)].join('\n')
}

test.each([1, 6, 12, 70, 110, 2_000])('%i values are hidden, and the reason stays', (count) => {
  const values = Array.from({ length: count }, () => VALUE)
  const cases = [
    [drizzleError(values), DUPLICATE] as const,
    ...Object.values(PRISMA_HEADINGS).map((each) => [prismaError(values, each), MISSING] as const),
  ]
  for (const [thrown, reason] of cases) {
    for (const text of recordsOf(thrown).map(visibleText)) {
      expect(text).not.toContain('PRIVATE')
      expect(text).toContain(reason)
      expect(text).toContain('query-errors.test.ts')
    }
    expect(visibleText(recordError(new AggregateError([thrown, thrown])))).not.toContain('PRIVATE')
    const wrapped = new Error('failed', { cause: new AggregateError([thrown, thrown]) })
    expect(visibleText(recordError(wrapped))).not.toContain('PRIVATE')
  }
})

test.each([
  ['Failing row contains ', '(7, $, null).'],
  ['Failing row contains ', '(id, note) = (7, $).'],
  ['Partition key of the failing row contains ', '(note) = ($).'],
  ['Key (tenant, lower(email::text))=', '(7, $) already exists.'],
  ['Key ((\nCASE\n    WHEN live THEN email\nEND))=', '($) already exists.'],
  ['Key (owner)=', '($) is not present in table "users".'],
  ['Key (room)=', '($) conflicts with existing key (room)=($).'],
])('the values after %j are hidden in %j', (label, values) => {
  const value = `${VALUE}).\n - hint: PRIVATE)=(PRIVATE\n`
  for (const count of [1, 5, 200]) {
    const thrown = mikroOrmError(label + values.replaceAll('$', value.repeat(count)))
    expect(hideQueryValues(thrown.message)).toBe(mikroOrmError(`${label}hidden`).message)
    const wrappers = [new Error('failed', { cause: thrown }), new AggregateError([thrown, thrown])]
    for (const text of [thrown, ...wrappers].flatMap(recordsOf).map(visibleText)) {
      expect(text).not.toContain('PRIVATE')
      expect(text).toContain('query-errors.test.ts')
    }
    for (const error of recordsOf(thrown)) expect(visibleText(error)).toContain(DUPLICATE)
  }
})

test('a parameter that contains a stack is hidden', () => {
  const error = drizzleError(['Error\n    at PRIVATE (/app/a.js:1:2)\n', 'PRIVATE'])
  expect(visibleText(recordError(error))).not.toContain('PRIVATE')
})

test.each([
  'invalid params: a, b',
  'Failed query: select 1',
  'Key (id) is missing, and the failing row contains nothing',
  mikroOrmError('Key is not present in table "users".').message,
  `${PRISMA_HEADINGS.plain}\nUnique constraint failed`,
  `${PRISMA_HEADINGS.source}\nUnique constraint failed`,
])('nothing is hidden in %j', (message) => {
  expect(hideQueryValues(message)).toBe(message)
})

test('a long message keeps its end and its key', () => {
  const thrown = knexError(2_000)
  for (const error of recordsOf(thrown)) {
    expect(messageLine(error.message)).toContain(DUPLICATE)
    expect((error.causes?.at(-1) ?? error).message).toContain(DUPLICATE)
  }
  expect(errorKey(recordError(thrown))).toEqual(errorKey(thrown))
})

test('the end of a long message does not separate a secret from its name', () => {
  const key = `-----BEGIN PRIVATE KEY-----\n${'abc123\n'.repeat(9)}-----END PRIVATE KEY-----`
  for (const secret of ['password=abc123', '"token": "abc123"', 'Bearer abc123', key]) {
    for (let length = 930; length < 1_000; length += 1) {
      const { message } = recordError(`${'x'.repeat(9_000)} ${secret} ${'x'.repeat(length)}`)
      expect(hideInText(message)).not.toContain('123')
    }
  }
})

test('a workflow and its parent record the innermost cause', () => {
  for (const { causes } of recordsOf(drizzleError(['a'])))
    expect(causes?.at(-1)).toEqual({ name: 'Error', message: DUPLICATE, code: '23505' })
})

test.each(Object.values(PRISMA_HEADINGS))('a list has the reason after %j', (heading) => {
  const { message } = prismaError([VALUE], heading)
  for (const each of [message, hideQueryValues(message), `${heading}\n${MISSING}`])
    expect(messageLine(each)).toBe(MISSING)
  expect(messageLine(`the step has failed: ${message}`)).toContain(MISSING)
})
