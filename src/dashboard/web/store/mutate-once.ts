import type { EnqueueResponse, KindOptionsResponse } from '../../api-types/actions.ts'
import { clock } from '../clock.ts'
import { ApiError } from './api-error.ts'
import { fetchApi } from './fetch-api.ts'
import { mutate } from './mutate.ts'
import type { Notice } from './notice.ts'

/** An action that must not take effect twice. */
interface OnceAction<T> {
  readonly path: string
  readonly kind: string
  /** What it acts on, such as the job to copy. An action on something else is never a repeat. */
  readonly subject: string
  readonly body: object
  /** The field of the body for the id. */
  readonly idField: string
  readonly isUnchanged: (response: T) => boolean
  readonly describe: (response: T) => Notice
}

/** Requests that may have arrived, but got no response. They outlive their dialog, which the operator may open again. */
const unanswered = new Map<string, { id: string; sentAt: number; bodies: readonly string[] }>()

// After this time, the operator means a new job.
const REPEAT_WINDOW_MS = 3_600_000

const EDITED =
  'Nothing was added: it exists already, and may lack what you changed after the attempt that got no response. To add another, submit again'

/** Like `mutate`, but all attempts have the same id until one gets a response, so that the server applies only one. */
export async function mutateOnce<T>(action: OnceAction<T>): Promise<T> {
  const { path, kind, subject, body, idField } = action
  const key = JSON.stringify([path, subject])
  const last = unanswered.get(key)
  const earlier = last && clock.now() - last.sentAt < REPEAT_WINDOW_MS ? last : undefined
  // An id contains its time, and the browser's clock may be wrong.
  const id = earlier?.id ?? (await readKindOptions(kind)).newId
  const bodies = [...(earlier?.bodies ?? []), JSON.stringify(body)]
  unanswered.set(key, { id, sentAt: clock.now(), bodies })
  try {
    return await mutate<T>(path, { ...body, [idField]: id }, (response) => {
      unanswered.delete(key)
      if (action.isUnchanged(response) && new Set(bodies).size > 1) throw new Error(EDITED)
      return action.describe(response)
    })
  } catch (error) {
    // An invalid request has had no effect, so it does not count as an attempt.
    if (error instanceof ApiError && error.code.startsWith('INVALID')) {
      if (earlier === undefined) unanswered.delete(key)
      else unanswered.set(key, earlier)
    }
    throw error
  }
}

const OUTCOMES = {
  kept: 'Nothing was added: this job exists already.',
  replaced: 'No job was added: a waiting job had the same key. Its input was replaced.',
  merged: 'No job was added: a waiting job had the same key. The inputs were merged.',
} as const

interface EnqueueAction<T> extends Omit<OnceAction<T>, 'isUnchanged' | 'describe'> {
  /** The notice for a new job. */
  readonly inserted: string
  /** More sentences for the notice. */
  readonly notes?: (response: T) => readonly string[]
}

function describeWarnings({ warnings = [] }: EnqueueResponse): readonly string[] {
  return warnings.map((text) => `Warning: ${text}`)
}

/** Sends an action that creates a job. The notice says whether it did. */
export function enqueueOnce<T extends EnqueueResponse>(action: EnqueueAction<T>): Promise<T> {
  const { inserted, notes = describeWarnings } = action
  return mutateOnce<T>({
    ...action,
    isUnchanged: ({ outcome }) => outcome === 'kept',
    describe: (response) => ({
      text: [{ ...OUTCOMES, inserted }[response.outcome], ...notes(response)].join(' '),
    }),
  })
}

export async function readKindOptions(kind: string): Promise<KindOptionsResponse> {
  const query = new URLSearchParams({ kind }).toString()
  const { data } = await fetchApi<KindOptionsResponse>(`kinds/options?${query}`)
  if (data === null) throw new ApiError('failed', 'NO_ANSWER', 'the response was empty')
  return data
}
