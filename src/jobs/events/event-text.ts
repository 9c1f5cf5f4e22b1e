import type { JobEvent, JobEventName, EventJob } from '../../core/contracts/job-events.ts'
import { queueFields } from '../../core/stored-queue.ts'

/** A job event, as other processes receive it. */
export type SentEvent = Omit<JobEvent, 'origin'>

/** An event as JSON, with one letter for each field, so that many fit a notification. */
export function encodeEvent(event: JobEventName, job: EventJob, at: number): string {
  const { id, kind, queue, run, worker, asked, inTransaction } = job
  const open = inTransaction === true ? 1 : undefined
  return JSON.stringify({
    e: event,
    i: id,
    k: kind,
    q: queue,
    r: run,
    w: worker,
    a: asked,
    o: open,
    t: at,
  })
}

/** The events of a notification. None if another release wrote them in a form that this one does not know. */
export function decodeEvents(text: string): readonly SentEvent[] {
  try {
    const list: unknown = JSON.parse(text)
    return Array.isArray(list) ? list.flatMap(parseEvent) : []
  } catch {
    return []
  }
}

/** Checks each field: the text comes from another process. */
function parseEvent(value: unknown): readonly SentEvent[] {
  if (typeof value !== 'object' || value === null) return []
  const field = (name: string): unknown => Reflect.get(value, name)
  const text = (name: string): string | null => {
    const found = field(name)
    return typeof found === 'string' ? found : null
  }
  const [event, id, kind, queue] = [field('e'), text('i'), text('k'), text('q')]
  if (!isEventName(event) || id === null || kind === null || queue === null) return []
  return [
    {
      event,
      id,
      kind,
      ...queueFields(queue),
      run: Number(field('r') ?? 0),
      worker: text('w'),
      asked: text('a'),
      inTransaction: field('o') === 1,
      at: new Date(Number(field('t'))),
    },
  ]
}

function isEventName(value: unknown): value is JobEventName {
  return NAMES.some((name) => name === value)
}

const NAMES: readonly JobEventName[] = [
  'created',
  'started',
  'completed',
  'retried',
  'paused',
  'released',
  'recovered',
  'merged',
  'cancelled',
  'dead',
]
