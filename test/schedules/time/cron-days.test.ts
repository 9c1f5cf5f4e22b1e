import { expect, test } from 'vitest'
import { differsFromCrontab, fromCronParser4 } from '../../../src/schedules/time/cron-days.ts'

test.each([
  ['0 9 */1 * 1-5', true, '0 9 * * 1-5'],
  ['0 0 9 13 * */1', true, '0 0 9 13 * *'],
  ['0 9 */2 * MON', true, '0 9 */2 * MON'],
  ['0 9 1-31 * 1-5', false, '0 9 * * 1-5'],
  ['0 9 13 * 0-6', false, '0 9 13 * 0-6'],
  ['0 9 */1 * */1', false, '0 9 * * */1'],
  ['0 9 */1 * *', false, '0 9 */1 * *'],
  ['@weekly', false, '@weekly'],
])('%s differs from crontab: %s, and is imported from Bull as %s', (pattern, differs, imported) => {
  expect(differsFromCrontab(pattern)).toBe(differs)
  expect(fromCronParser4(pattern)).toBe(imported)
})
