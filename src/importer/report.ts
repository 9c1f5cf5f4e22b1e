import type { Plan } from './plan.ts'
import type { OldJob } from './source.ts'
import { queueOf } from '../core/stored-queue.ts'

/** What an import did, or what it would do. */
export interface ImportReport {
  readonly source: string
  /** For Redis, the prefix of the keys. */
  readonly fromSchema: string
  /** The URL, without user and password. */
  readonly redis?: string
  readonly dryRun: boolean
  readonly moved: number
  readonly left: number
  readonly jobs: readonly JobsReport[]
  readonly schedules: readonly ScheduleReport[]
  readonly warnings: readonly string[]
}

type Outcome =
  | { readonly outcome: 'moves'; readonly kind: string; readonly queue: string }
  | { readonly outcome: 'stays' }

/** The jobs of an old queue that have the same outcome. */
export type JobsReport = Outcome & {
  readonly from: string
  count: number
  /** What changes, or why they stay. */
  readonly notes: Note[]
}

export interface Note {
  readonly text: string
  count: number
  /** The ids of the first jobs: old ids if they stay, new ids if they move. */
  readonly ids: string[]
}

export type ScheduleReport = Outcome & {
  readonly name: string
  readonly from: string
  readonly nextFireAt?: Date
  readonly notes: readonly string[]
}

export interface Tally {
  add(job: { readonly old: Pick<OldJob, 'from' | 'id'>; readonly plan: Plan }): void
  groups(): readonly JobsReport[]
}

export function createTally(): Tally {
  const groups = new Map<string, JobsReport>()
  return {
    add({ old: { from, id }, plan }) {
      const outcome: Outcome =
        plan.type === 'stay'
          ? { outcome: 'stays' }
          : { outcome: 'moves', kind: plan.job.kind, queue: queueOf(plan.job.stamp.queue) }
      const key = JSON.stringify([from, outcome])
      const group = groups.get(key) ?? { from, ...outcome, count: 0, notes: [] }
      groups.set(key, group)
      group.count += 1
      if (plan.type === 'stay') addNote(group.notes, plan.why, id)
      else for (const text of plan.notes) addNote(group.notes, text, plan.job.id)
    },
    groups: () => [...groups].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group),
  }
}

// A note may contain a value of its job, such as the priority, and so differ for each job. Notes with
// the same first word have a limit of their own, so that they hide no other note.
const MAX_SIMILAR_NOTES = 12
const MAX_NOTES = 60
const MAX_IDS_PER_NOTE = 10

function addNote(notes: Note[], noteText: string, id: string): void {
  const find = (text: string): Note | undefined => notes.find((each) => each.text === text)
  const text = find(noteText)?.text ?? textWithinLimits(notes, noteText)
  const note = find(text) ?? { text, count: 0, ids: [] }
  if (note.count === 0) notes.push(note)
  note.count += 1
  if (note.ids.length < MAX_IDS_PER_NOTE) note.ids.push(id)
}

function textWithinLimits(notes: readonly Note[], text: string): string {
  if (notes.length >= MAX_NOTES) return 'others'
  const [word = ''] = text.split(' ', 1)
  const similar = notes.filter((each) => each.text.startsWith(word))
  return similar.length < MAX_SIMILAR_NOTES ? text : `${word} … (others)`
}
