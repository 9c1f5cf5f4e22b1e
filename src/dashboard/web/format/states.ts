import type { JobAnswer } from '../../api-types/jobs.ts'

/** What a job does, in one word: why it waits, or its state. */
export type Doing =
  | 'due'
  | 'scheduled'
  | 'retrying'
  | 'paused'
  | 'suspended'
  | 'running'
  | 'completed'
  | 'dead'
  | 'cancelled'

/** What can be drawn. */
export type GlyphName = Doing | 'decision' | 'merged' | 'warn' | 'find'

export const DOINGS: readonly Doing[] = [
  'due',
  'running',
  'retrying',
  'scheduled',
  'paused',
  'suspended',
  'completed',
  'dead',
  'cancelled',
]

export function doingOf(job: Pick<JobAnswer, 'state' | 'waiting'>): Doing {
  return job.state === 'pending' ? (job.waiting ?? 'due') : job.state
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** A sentence of the server as one of this page: a capital at the beginning, and a full stop. */
export function sentence(text: string): string {
  const whole = capitalized(text.trim())
  return /[.!?…]$/.test(whole) ? whole : `${whole}.`
}
