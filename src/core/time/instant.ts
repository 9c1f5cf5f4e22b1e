import { InvalidOptionError } from '../../errors.ts'

/**
 * Checks that the value of `option` is a valid Date, and returns its milliseconds since the Unix
 * epoch.
 */
export function checkInstant(option: string, value: unknown): number {
  if (!(value instanceof Date)) {
    throw new InvalidOptionError(option, value, 'it must be a Date. Pass new Date(…).')
  }
  const time = value.getTime()
  if (Number.isNaN(time)) {
    throw new InvalidOptionError(
      option,
      'Invalid Date',
      'the Date is invalid. Check the string or number it was created from.',
    )
  }
  return time
}
