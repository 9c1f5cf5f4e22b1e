import { AS_COUNTED } from '../../core/contracts/counted-filter.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { ErrorKey, JobFilter, JobState } from '../../index.ts'
import type { WaitingName } from '../api-types/jobs.ts'
import type { Parameters } from '../parameters.ts'
import { HttpError } from '../http-error.ts'
import type { RouteContext, Call } from '../route.ts'
import { findStoredError } from './stored-error.ts'

export const FILTER_FIELDS: readonly string[] = [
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
export const BODY_ONLY_FIELDS: readonly string[] = ['group', 'dedupKey', 'text', 'error']

const STATES: readonly JobState[] = ['pending', 'running', 'completed', 'dead', 'cancelled']
const WAITING: readonly WaitingName[] = ['due', 'scheduled', 'retrying', 'paused', 'suspended']

export async function parseJobFilter(
  { parameters, seesPayloads }: Call,
  context: RouteContext,
): Promise<JobFilter> {
  // Repeated searches would reveal the content of a payload or a key.
  if (!seesPayloads && (parameters.has('text') || parameters.has('dedupKey'))) {
    throw new HttpError(403, 'NO_PAYLOADS', 'You may not search in inputs and keys.')
  }
  if (parameters.has('group')) checkSeesGroups(seesPayloads)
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
  const filter: JobFilter = {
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
    dedupKey: parameters.string('dedupKey'),
    text: parameters.string('text'),
    error: await parseErrorFilter(parameters, context),
  }
  // A bulk change warns about undefined fields.
  const fields = Object.entries(filter).filter(([, value]) => value !== undefined)
  return Object.fromEntries([...fields, [AS_COUNTED, true]])
}

export function checkSeesGroups(seesPayloads: boolean): void {
  if (!seesPayloads) throw new HttpError(403, 'NO_PAYLOADS', 'You may not see or search groups.')
}

async function parseErrorFilter(
  parameters: Parameters,
  context: RouteContext,
): Promise<ErrorKey | undefined> {
  const error = parameters.nested('error')
  if (error === undefined) return undefined
  error.only('name', 'message', 'status', 'code', 'exact', 'group')
  const [kind, ...others] = parameters.strings('kind') ?? []
  const redacted = {
    name: error.required('name'),
    message: error.required('message'),
    status: error.integer('status', 599),
    code: error.string('code'),
    exact: error.boolean('exact'),
    group: error.string('group'),
    kind: others.length === 0 ? kind : undefined,
  }
  return findStoredError(redacted, context)
}

function isIn<T extends string>(list: readonly T[], name: string): name is T {
  return list.some((each) => each === name)
}
