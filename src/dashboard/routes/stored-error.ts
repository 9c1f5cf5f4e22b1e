import { InvalidOptionError } from '../../errors.ts'
import { errorKey } from '../../index.ts'
import type { ErrorKey, FailureGroup, Mill } from '../../index.ts'
import type { RouteContext } from '../route.ts'
import { hideSecrets } from '../secrets/hide-secrets.ts'
import { HIDDEN } from '../secrets/secret-names.ts'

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
  const { name, message, group, kind } = redacted
  const { mill, redaction, settings } = context
  if (settings.redact === hideSecrets && !message.includes(HIDDEN)) return { name, message }
  const matchesRedacted = (error: ErrorKey, of: string): boolean => {
    const seen = redaction.error(error, of)
    return seen.name === name && seen.message === message
  }
  const named = group === undefined ? undefined : await errorOf(group, mill)
  if (named !== undefined && matchesRedacted(named.error, named.kind)) return named.error
  const { groups } = await mill.jobs.failures({ last: '30d', kind })
  const [found, ...others] = groups.filter((each) => matchesRedacted(each.error, each.kind))
  if (found === undefined) return { name, message }
  if (others.every(({ error }) => isSame(error, found.error))) return found.error
  throw new InvalidOptionError('error', message, AMBIGUOUS_MESSAGE)
}

const AMBIGUOUS_MESSAGE =
  'several groups of failures look like this after redaction. Pass the group field of the error that GET api/failures returns.'

/** A job that failed more often since then is not worth a longer search. */
const MAX_SCANNED_ENTRIES = 200

async function errorOf(
  group: string,
  mill: Mill,
): Promise<{ readonly error: ErrorKey; readonly kind: string } | undefined> {
  const [id = '', at] = group.split('@')
  const job = await mill.jobs.get(id)
  if (job === null) return undefined
  const { items } = await mill.jobs
    .journal(id, { order: 'newest', limit: MAX_SCANNED_ENTRIES })
    .page()
  for (const entry of items) {
    if (entry.at.getTime() !== Number(at) || !('error' in entry) || entry.error === null) continue
    return { error: errorKey(entry.error), kind: job.kind }
  }
  return undefined
}

function isSame(one: ErrorKey, other: ErrorKey): boolean {
  return one.name === other.name && one.message === other.message
}
