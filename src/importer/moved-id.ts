import { createHash } from 'node:crypto'
import { BASE32_DIGITS } from '../core/id-halves.ts'
import { idPrefixAt } from '../core/id.ts'
import type { OldJob } from './source.ts'

/**
 * The id of a moved job: a ULID of the time at which the old job was created, and a hash of its
 * identity. So a job that comes back with a restored backup is not enqueued again.
 *
 * Jobs that are due at the same time start in the order of their ids. If the old queue numbers its
 * jobs, that number therefore takes the first 30 bits of the hash.
 */
export function movedId(schema: string, old: OldJob): string {
  const { from, id, createdAt, sequence } = old
  const hash = createHash('sha256').update(JSON.stringify([schema, from, id]))
  if (old.isIdAmbiguous === true) hash.update(JSON.stringify([old.jobName, old.payload]))
  const digits = Array.from(hash.digest().subarray(0, 16), (byte) => BASE32_DIGITS[byte % 32]).join(
    '',
  )
  const position =
    sequence === undefined ? '' : idPrefixAt(Number(BigInt(sequence) % 2n ** 30n)).slice(-6)
  return idPrefixAt(createdAt) + position + digits.slice(position.length)
}
