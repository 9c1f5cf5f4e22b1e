import { createHash } from 'node:crypto'
import { UNNAMED } from '../../source.ts'
import { fromCronParser4 } from '../../../schedules/time/cron-days.ts'
import type { SchedulerRow } from '../queries.ts'
import type { OldQueue } from './queues.ts'
import { listSchedulers } from './read-scripts.ts'
import type { StoredJob } from './read-scripts.ts'
import { dueTimeOf, isNextJob } from './rows.ts'

/** A job scheduler, or a job that was added with the option `repeat`. */
export interface Scheduler {
  readonly row: SchedulerRow
  /** The user has given it no id, so that of the row is made of the name of its job. */
  readonly isUnnamed: boolean
  readonly nextJob: StoredJob | undefined
}

interface Repeat {
  readonly pattern?: string
  /** The name of `pattern` in Bull, and before BullMQ 3. */
  readonly cron?: string
  readonly every?: number | string
  readonly tz?: string
  readonly utc?: boolean
  readonly endDate?: number | string
  readonly jobId?: string
}

/** Everything comes from the next job, which has the same options in all releases, and is read atomically. */
export async function readSchedulers(queue: OldQueue): Promise<readonly Scheduler[]> {
  const listed = await queue.run(listSchedulers, null)
  const jobs = await queue.readJobs(listed.map(({ id, next_run }) => `repeat:${id}:${next_run}`))
  // In Bull and early releases of BullMQ 5, the id of the next job has a hash in place of the scheduler's id.
  const hashed =
    jobs.length < listed.length
      ? await queue.readJobs((await queue.listIds()).filter((id) => id.startsWith('repeat:')))
      : []
  const nextJobs = new Map(
    [...jobs, ...hashed].flatMap((job) =>
      job.next_run === undefined ? [] : [[job.scheduler, job]],
    ),
  )
  const schedulers = listed.map(({ id }) => schedulerOf(queue, id, nextJobs.get(id)))
  return withDistinctIds(schedulers).toSorted((a, b) => (a.row.id < b.row.id ? -1 : 1))
}

function schedulerOf(queue: OldQueue, key: string, nextJob: StoredJob | undefined): Scheduler {
  const { name, opts = '{}', data = '', is_bull = queue.library === 'bull' } = nextJob ?? {}
  const { repeat = {} }: { repeat?: Repeat } = JSON.parse(opts)
  const pattern = repeat.pattern || repeat.cron || undefined
  const isUnnamed = name !== undefined && (is_bull || isGeneratedKey(key, name, repeat))
  // In BullMQ an interval may have an offset, which only the due time includes.
  const dueAt =
    nextJob === undefined || pattern !== undefined || is_bull ? null : dueTimeOf(nextJob)
  const row = {
    queue: queue.name,
    is_bull,
    id: isUnnamed
      ? [name === UNNAMED ? 'default' : name, repeat.jobId].filter(Boolean).join('/')
      : key,
    name: name ?? null,
    pattern: pattern === undefined ? null : patternOf(pattern, queue),
    every: repeat.every === undefined ? null : Number(repeat.every),
    tz: zoneOf(repeat, queue),
    next_run: dueAt ?? Number(nextJob?.next_run ?? 0),
    is_waiting: nextJob !== undefined && isNextJob(nextJob),
    payload: data,
    opts,
  }
  return { row, isUnnamed, nextJob }
}

// Bull, and BullMQ before 6, use cron-parser 4.
function patternOf(pattern: string, { library }: OldQueue): string {
  return library.startsWith('bullmq:6.') ? pattern : fromCronParser4(pattern)
}

// Before BullMQ 6, `utc` overrides `tz`.
function zoneOf({ tz, utc }: Repeat, { library }: OldQueue): string | null {
  if (!tz) return null
  return utc === true && !library.startsWith('bullmq:6.') ? 'UTC' : tz
}

const ALGORITHM_BY_LENGTH = new Map([
  [32, 'md5'],
  [40, 'sha1'],
  [64, 'sha256'],
  [128, 'sha512'],
])

// Without `repeat.key`, BullMQ's key is a list of the options, or a hash of that list.
function isGeneratedKey(key: string, name: string, repeat: Repeat): boolean {
  const { jobId, endDate, tz, pattern = repeat.cron, every } = repeat
  const text = [name, jobId, endDate && new Date(endDate).getTime(), tz, pattern ?? every].join(':')
  const algorithm = ALGORITHM_BY_LENGTH.get(key.length)
  return (
    key === text ||
    (algorithm !== undefined && key === createHash(algorithm).update(text).digest('hex'))
  )
}

// One job name may repeat with several timings.
function withDistinctIds(schedulers: readonly Scheduler[]): readonly Scheduler[] {
  const counts = new Map<string, number>()
  for (const { row } of schedulers) counts.set(row.id, (counts.get(row.id) ?? 0) + 1)
  return schedulers.map((scheduler) => {
    const { row, isUnnamed } = scheduler
    if (!isUnnamed || counts.get(row.id) === 1) return scheduler
    const id = [row.id, row.pattern ?? row.every, row.tz].filter(Boolean).join('/')
    return { ...scheduler, row: { ...row, id } }
  })
}
