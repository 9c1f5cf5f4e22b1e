import { NUMBER } from '../../core/message-rules.ts'
import { AS_COUNTED } from '../../core/contracts/counted-filter.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { ErrorKey, JobFilter, JobState, Waiting } from '../../index.ts'
import type { Parameters } from '../parameters.ts'
import { HttpError } from '../http-error.ts'
import type { RouteContext, Call } from '../route.ts'
import { findStoredError } from './stored-error.ts'
import { SEARCH } from '../../core/contracts/job-search.ts'
import { createJobSearch } from '../search/job-search.ts'
import { checkSearchable, parseSearch, parsePrintedJson } from '../search/parse-search.ts'
import type { Search } from '../search/parse-search.ts'
import { HIDDEN_MESSAGE } from '../secrets/redaction.ts'
import { errorKey } from '../../index.ts'
import { visibleGroup } from './visible-group.ts'

export const FILTER_FIELDS: readonly string[] = [
  'id',
  'state',
  'kind',
  'queue',
  'createdAfter',
  'createdBefore',
  'finishedAfter',
  'finishedBefore',
  'schedule',
  'parent',
]
/** These may contain personal data, and URLs end up in logs. */
export const BODY_ONLY_FIELDS: readonly string[] = ['group', 'dedupKey', 'search', 'text', 'error']

const STATES: readonly JobState[] = ['pending', 'running', 'completed', 'dead', 'cancelled']
const WAITING: readonly Waiting[] = [
  'due',
  'scheduled',
  'retrying',
  'paused',
  'suspended',
  'refused',
]

export async function parseJobFilter(
  { parameters, seesPayloads }: Call,
  context: RouteContext,
): Promise<JobFilter> {
  const search = searchFrom(parameters)
  const inputSearch = search?.type === 'id' ? undefined : search
  const text =
    search === undefined || parameters.has('search') ? parameters.string('text') : undefined
  // Repeated searches would reveal the content of a payload or a key.
  if (!seesPayloads && ((inputSearch ?? text) !== undefined || parameters.has('dedupKey'))) {
    throw new HttpError(403, 'NO_PAYLOADS', 'You may not search in inputs and keys.')
  }
  if (text !== undefined) checkSearchable('text', text)
  if (parameters.has('group')) checkSeesGroups(seesPayloads)
  const dedupKey = parameters.string('dedupKey')
  const { redaction } = context
  if (dedupKey !== undefined && redaction.isDefault && redaction.name(dedupKey, 'key', []) === null)
    throw hiddenFilter('key')
  const names = parameters.strings('state')
  for (const name of names ?? []) {
    if (isIn(STATES, name) || isIn(WAITING, name)) continue
    throw new InvalidOptionError(
      'state',
      name,
      `expected one of ${[...STATES, ...WAITING].join(', ')}.`,
    )
  }
  const states = names?.filter((name) => isIn(STATES, name))
  const waiting = names?.filter((name) => isIn(WAITING, name)) ?? []
  const filtersByWaiting = waiting.length > 0 && states?.includes('pending') !== true
  const state = filtersByWaiting ? [...(states ?? []), 'pending' as const] : states
  const filter: { [F in keyof JobFilter]: JobFilter[F] | undefined } = {
    id: idsOf(parameters, search),
    state,
    waiting: filtersByWaiting ? waiting : undefined,
    kind: parameters.strings('kind'),
    queue: parameters.strings('queue'),
    group: parameters.strings('group'),
    createdAfter: parameters.time('createdAfter'),
    createdBefore: parameters.time('createdBefore'),
    finishedAfter: parameters.time('finishedAfter'),
    finishedBefore: parameters.time('finishedBefore'),
    schedule: parameters.string('schedule'),
    parent: parameters.string('parent'),
    dedupKey,
    text,
  }
  const { error, acceptsKind } = await parseErrorFilter(parameters, context, seesPayloads)
  const kindChecks = [acceptsKind, await groupCheck(parameters.strings('group'), context)].filter(
    (check) => check !== undefined,
  )
  const jobSearch = createJobSearch(
    { search: inputSearch, text, hasKey: dedupKey !== undefined, kindChecks },
    redaction,
  )
  // A filter rejects undefined fields.
  const fields = Object.entries({ ...filter, error, [SEARCH]: jobSearch }).filter(
    ([, value]) => value !== undefined,
  )
  return Object.fromEntries([...fields, [AS_COUNTED, true]])
}

/** For a value that `redact` hides whatever the jobs are, so the response says nothing about them. */
function hiddenFilter(field: string): HttpError {
  const message = `The dashboard hides this ${field}, so it cannot filter by it. Use the command line, or pass ids.`
  return new HttpError(403, 'NO_PAYLOADS', message)
}

/** If a group is hidden for any kind, the filter must not match the jobs of that kind. Otherwise it needs no slow scan. */
async function groupCheck(
  groups: readonly string[] | undefined,
  context: RouteContext,
): Promise<((kind: string) => boolean) | undefined> {
  if (groups === undefined) return undefined
  const shown = await Promise.all(groups.map((group) => visibleGroup(group, undefined, context)))
  if (!shown.includes(null)) return undefined
  if (context.redaction.isDefault || groups.length > 1) throw hiddenFilter('group')
  return (kind) => groups.every((group) => context.redaction.name(group, 'group', [kind]) !== null)
}

/** A search may name ids too. */
function idsOf(parameters: Parameters, search: Search | undefined): readonly string[] | undefined {
  const ids = parameters.strings('id')
  if (search?.type !== 'id') return ids
  return ids?.filter((id) => search.ids.includes(id)) ?? search.ids
}

/** Throws `InvalidOptionError`. */
export function searchFrom(parameters: Parameters): Search | undefined {
  const text = parameters.string('search')
  return text === undefined ? parsePrintedJson(parameters.string('text') ?? '') : parseSearch(text)
}

export function checkSeesGroups(seesPayloads: boolean): void {
  if (!seesPayloads) throw new HttpError(403, 'NO_PAYLOADS', 'You may not see or search groups.')
}

const NO_MESSAGES =
  'You may not search in the messages of errors. Pass an error as GET api/failures returns it.'

const NO_CAUSES =
  'with your own redact function, failures are not grouped by cause. Pass an error as GET api/failures returns it.'

interface ErrorFilter {
  readonly error?: ErrorKey
  readonly acceptsKind?: (kind: string) => boolean
}

async function parseErrorFilter(
  parameters: Parameters,
  context: RouteContext,
  seesPayloads: boolean,
): Promise<ErrorFilter> {
  const error = parameters.nested('error')
  if (error === undefined) return {}
  error.only('name', 'message', 'status', 'code', 'exact', 'byCause', 'group')
  const [kind, ...others] = parameters.strings('kind') ?? []
  const redacted = {
    name: error.required('name'),
    message: error.required('message'),
    status: error.integer('status', 599),
    code: error.string('code'),
    exact: error.boolean('exact'),
    byCause: error.boolean('byCause'),
    group: error.string('group'),
    kind: others.length === 0 ? kind : undefined,
  }
  // Ignoring the message would select more jobs than the caller has named.
  if (!seesPayloads && redacted.message !== HIDDEN_MESSAGE) {
    throw new HttpError(403, 'NO_PAYLOADS', NO_MESSAGES)
  }
  if (redacted.byCause && !context.redaction.followsCauses) {
    throw new InvalidOptionError('byCause', true, NO_CAUSES)
  }
  const found = await findStoredError(redacted, context)
  const stored = { ...found, byCause: redacted.byCause, ...context.redaction.comparison }
  const acceptsKind = (of: string): boolean =>
    isShownAs(stored, redacted, (each) => context.redaction.error(each, of))
  if (!context.redaction.isDefault) return { error: stored, acceptsKind }
  // The default treats all kinds alike.
  return acceptsKind('') ? { error: stored } : { error: stored, acceptsKind }
}

/** A filter may be a guess. So it selects only jobs whose error the viewer would see as the filter has it. */
function isShownAs(
  stored: ErrorKey,
  { message, code }: ErrorKey,
  redact: (error: ErrorKey) => ErrorKey,
): boolean {
  const shown = redact(stored)
  if (shown.message !== message || shown.code !== code) return false
  // The server ignores numbers and compares keys, so a guess could hide from `redact` in what those leave out.
  const withoutNumbers = stored.message.replaceAll(new RegExp(NUMBER, 'g'), '#')
  const keys = [errorKey(stored), { name: stored.name, message: withoutNumbers }]
  return stored.message !== message || keys.every((key) => redact(key).message === key.message)
}

function isIn<T extends string>(list: readonly T[], name: string): name is T {
  return list.some((each) => each === name)
}
