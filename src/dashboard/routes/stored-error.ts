import { InvalidOptionError } from '../../errors.ts'
import { errorKey } from '../../index.ts'
import type { ErrorKey, FailureGroup, Mill, RecordedError } from '../../index.ts'
import type { RouteContext } from '../route.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'

/** An error as a viewer saw it, with secrets redacted. */
export interface RedactedError extends ErrorKey {
  /** `groupName` of its group. */
  readonly group: string | undefined
  /** Undefined: jobs of any kind. */
  readonly kind: string | undefined
}

/**
 * Identifies a group of failures without revealing secrets, by the job that last had the error, and when.
 * Any process can resolve the name, even after the job was retried.
 */
export function groupName({ example, lastAt }: Pick<FailureGroup, 'example' | 'lastAt'>): string {
  return `${example}@${lastAt.getTime()}`
}

/**
 * Finds the stored error for a redacted one, which would match no job. Without a group name it searches the
 * groups of the last 30 days. Throws `InvalidOptionError` if several of them look the same.
 */
export async function findStoredError(
  redacted: RedactedError,
  context: RouteContext,
): Promise<ErrorKey> {
  const { group, kind, ...given } = redacted
  const { mill, redaction } = context
  if (redaction.isDefault && !`${given.message} ${given.code}`.includes(HIDDEN)) {
    return given
  }
  const isExact = given.exact === true
  const isSame = (one: ErrorKey, other: ErrorKey): boolean =>
    one.name === other.name &&
    one.message === other.message &&
    (!isExact || (one.status === other.status && one.code === other.code))
  const matchesRedacted = (error: ErrorKey, of: string): boolean =>
    isSame(redaction.error(error, of), given)
  const restored = (error: ErrorKey): ErrorKey =>
    isExact ? error : { ...given, message: error.message }
  const named = group === undefined ? undefined : await errorOf(group, mill)
  if (named !== undefined && matchesRedacted(errorKey(named.error), named.kind)) {
    return restored(errorKey(named.error))
  }
  const { groups } = await mill.jobs.failures({
    last: '30d',
    kind,
    byCause: given.byCause,
    ...redaction.comparison,
  })
  const candidates = groups.filter((each) => matchesRedacted(each.error, each.kind))
  // The key of a cause cannot be computed from its wrapper alone, so it is taken from the groups.
  const current = groups.find((each) => groupName(each) === group && candidates.includes(each))
  if (current !== undefined) return restored(current.error)
  const cause = given.byCause === true ? named?.error.causes?.[0] : undefined
  if (named !== undefined && cause !== undefined && matchesRedacted(errorKey(cause), named.kind)) {
    return restored(errorKey(cause))
  }
  const [found, ...others] = candidates
  if (found === undefined) return given
  if (others.every(({ error }) => isSame(error, found.error))) return restored(found.error)
  throw new InvalidOptionError('error', given.message, AMBIGUOUS_MESSAGE)
}

const AMBIGUOUS_MESSAGE =
  'several groups of failures look like this after redaction. Pass the group field of the error that GET api/failures returns.'

interface KindError {
  readonly error: ErrorKey & Pick<RecordedError, 'causes'>
  readonly kind: string
}

/** A job that failed more often since then is not worth a longer search. */
const MAX_SCANNED_ENTRIES = 200

async function errorOf(group: string, mill: Mill): Promise<KindError | undefined> {
  const [id = '', at] = group.split('@')
  const job = await mill.jobs.get(id)
  if (job === null) return undefined
  const { items } = await mill.jobs
    .journal(id, { order: 'newest', limit: MAX_SCANNED_ENTRIES })
    .page()
  for (const entry of items) {
    if (entry.at.getTime() !== Number(at) || !('error' in entry) || entry.error === null) continue
    return { error: entry.error, kind: job.kind }
  }
  return undefined
}
