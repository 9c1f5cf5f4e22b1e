import { AS_COUNTED } from '../../core/contracts/counted-filter.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { ErrorKey, JobFilter, JobState } from '../../index.ts'
import type { WaitingName } from '../api-types/jobs.ts'
import type { Parameters } from '../parameters.ts'
import { Refusal } from '../refusal.ts'
import type { Board, Call } from '../route.ts'
import { storedError } from './stored-error.ts'

export const FILTER_MEMBERS: readonly string[] = [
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
export const BODY_MEMBERS: readonly string[] = ['dedupKey', 'text', 'error']

const STATES: readonly JobState[] = ['pending', 'running', 'completed', 'dead', 'cancelled']
const WAITING: readonly WaitingName[] = ['due', 'scheduled', 'retrying', 'paused', 'suspended']

export async function jobsWanted(
  { parameters, seesPayloads }: Call,
  board: Board,
): Promise<JobFilter> {
  // Repeated searches would reveal the content of a payload or a key.
  if (!seesPayloads && (parameters.has('text') || parameters.has('dedupKey'))) {
    throw new Refusal(403, 'NO_PAYLOADS', 'You may not search in inputs and keys.')
  }
  const names = parameters.texts('state')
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
  const isPart = waiting.length > 0 && states?.includes('pending') !== true
  const state = isPart ? [...(states ?? []), 'pending' as const] : states
  const filter: JobFilter = {
    state,
    waiting: isPart ? waiting : undefined,
    kind: parameters.texts('kind'),
    queue: parameters.texts('queue'),
    createdAfter: parameters.time('createdAfter'),
    createdBefore: parameters.time('createdBefore'),
    finishedAfter: parameters.time('finishedAfter'),
    finishedBefore: parameters.time('finishedBefore'),
    schedule: parameters.text('schedule'),
    parent: parameters.text('parent'),
    dedupKey: parameters.text('dedupKey'),
    text: parameters.text('text'),
    error: await errorWanted(parameters, board),
  }
  // A bulk change warns about undefined fields.
  const fields = Object.entries(filter).filter(([, value]) => value !== undefined)
  return Object.fromEntries([...fields, [AS_COUNTED, true]])
}

async function errorWanted(parameters: Parameters, board: Board): Promise<ErrorKey | undefined> {
  const error = parameters.group('error')
  if (error === undefined) return undefined
  error.only('name', 'message', 'group')
  const [kind, ...others] = parameters.texts('kind') ?? []
  const shown = {
    name: error.required('name'),
    message: error.required('message'),
    group: error.text('group'),
    kind: others.length === 0 ? kind : undefined,
  }
  return storedError(shown, board)
}

function isIn<T extends string>(list: readonly T[], name: string): name is T {
  return list.some((each) => each === name)
}
