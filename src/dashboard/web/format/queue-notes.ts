import type { QueueNoteResponse } from '../../api-types/overview.ts'
import { pluralize } from './numbers.ts'

type NoteState = QueueNoteResponse['state']

/** The status of a queue, or of a member that has such a queue. */
export const NOTE_LABELS: Readonly<Record<NoteState, string>> = {
  paused: 'Paused',
  'group-paused': 'Group paused',
  held: 'On hold',
  limit: 'At its limit',
}

const PREDICATES: Readonly<Record<NoteState, string>> = {
  paused: 'paused',
  'group-paused': 'paused for some groups',
  held: 'on hold',
  limit: 'waiting for a limit',
}

/** `2 queues are paused` */
export function noteHeading(state: NoteState, queues: number): string {
  return `${pluralize(queues, 'queue is', 'queues are')} ${PREDICATES[state]}`
}
