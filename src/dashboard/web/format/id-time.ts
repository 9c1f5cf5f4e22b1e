const DIGITS = '0123456789ABCDEFGHJKMNPQRSTVWXYZ'

/** The timestamp in a job id, in milliseconds; null if the id is invalid. */
export function idTime(id: string): number | null {
  if (!/^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(id)) return null
  let time = 0
  for (const digit of id.slice(0, 10)) time = time * 32 + DIGITS.indexOf(digit)
  return time
}
