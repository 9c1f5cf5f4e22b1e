import { defineJob, typed } from 'millrace'
import type { ErrorKey, JobFilter, JobState, Mill } from 'millrace'
import { ERROR, INPUT } from './job-rows.ts'
import type { Traits } from './job-rows.ts'
import { idOf, year } from './scene.ts'
import type { Fields } from './scene.ts'

/** One restriction, as each interface writes it. An interface that lacks it is left out. */
export interface Condition {
  readonly api?: JobFilter
  readonly command?: readonly string[]
  readonly route?: Fields
  /** How the job differs that only this condition spares. */
  readonly bystander: Traits
  /** What the other jobs need in order to match. */
  readonly others?: Traits
  /** The states in which a job can match. Default: all. */
  readonly states?: readonly JobState[]
}

export const TARGET: string = idOf(50)
export const UNLISTED: string = idOf(49)
const LISTED = Array.from({ length: 60 }, (_, n) => idOf(20 + n)).filter((id) => id !== UNLISTED)
const PARENT = idOf(1)
const ENDED = ['completed', 'dead', 'cancelled'] as const
const DEAD = ['dead'] as const

function field(name: keyof JobFilter, value: string | Date | readonly string[]) {
  const flag = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
  const texts = value instanceof Date ? [value.toISOString()] : [value].flat()
  return { api: { [name]: value }, command: texts.flatMap((text) => [flag, text]) }
}

function everywhere(...[name, value]: Parameters<typeof field>) {
  return { ...field(name, value), route: { [name]: value } }
}

function ofError(
  key: Partial<ErrorKey>,
  flags: readonly string[] | null,
  other: Fields,
): Condition {
  const error = { name: 'HttpError', message: 'refused', ...key }
  return {
    api: { error },
    ...(flags !== null && { command: ['--error', 'HttpError: refused', ...flags] }),
    route: { error },
    bystander: { finished: { error: { ...ERROR, ...other } } },
    states: DEAD,
  }
}

const withInput = (input: Fields): Traits => ({ jobs: { payload: { ...INPUT, ...input } } })

const stepFailure = (message: string): Fields => ({
  name: 'StepFailedError',
  message: 'a step failed',
  causes: [{ ...ERROR, message }],
})

/** The names of bystanders start with the selected name, so that a match by prefix fails too. */
export const CONDITIONS: Readonly<Record<string, Condition>> = {
  id: { ...everywhere('id', LISTED), bystander: {} },
  kind: { ...everywhere('kind', 'mail'), bystander: { kind: 'mail2' } },
  queue: { ...everywhere('queue', 'out'), bystander: { queue: 'out2' } },
  group: { ...everywhere('group', 'acme'), bystander: { group: 'acme2' } },
  waiting: {
    ...field('waiting', 'scheduled'),
    route: { state: 'scheduled' },
    bystander: { ready: { reason: 'retry' } },
    states: ['pending'],
  },
  createdAfter: {
    ...everywhere('createdAfter', year(2002)),
    bystander: { jobs: { created_at: year(2002) } },
  },
  createdBefore: {
    ...everywhere('createdBefore', year(2004)),
    bystander: { jobs: { created_at: year(2004) } },
  },
  finishedAfter: {
    ...everywhere('finishedAfter', year(2011)),
    bystander: { finished: { finished_at: year(2011) } },
    states: ENDED,
  },
  finishedBefore: {
    ...everywhere('finishedBefore', year(2013)),
    bystander: { finished: { finished_at: year(2013) } },
    states: ENDED,
  },
  failedAfter: {
    ...field('failedAfter', year(2009)),
    bystander: { journal: { at: year(2009) }, finished: { reason: 'expired' } },
  },
  cause: {
    ...field('cause', ['failed', 'expired']),
    bystander: { finished: { reason: 'gave-up' } },
    states: DEAD,
  },
  acknowledged: {
    api: { acknowledged: false },
    command: ['--unacknowledged'],
    bystander: { finished: { acknowledged_at: year(2014) } },
    states: DEAD,
  },
  dedupKey: { ...everywhere('dedupKey', 'k'), others: { key: 'k' }, bystander: { key: 'k2' } },
  schedule: { ...everywhere('schedule', 'daily'), bystander: { jobs: { schedule: 'daily2' } } },
  parent: {
    ...everywhere('parent', PARENT),
    others: { parent: PARENT },
    bystander: { parent: idOf(2) },
  },
  text: { ...everywhere('text', 'urgent'), bystander: withInput({ note: 'later' }) },
  input: {
    api: { input: { customer: 7 } },
    command: ['--input', '{"customer":7}'],
    bystander: withInput({ customer: 70 }),
  },
  search: { route: { search: 'plan=pro' }, bystander: withInput({ plan: 'free' }) },
  errorName: ofError({}, [], { name: 'TypeError' }),
  errorMessage: ofError({}, [], { message: 'reset' }),
  errorStatus: ofError({ status: 503 }, ['--error-status', '503'], { status: 500 }),
  errorCode: ofError({ code: 'BUSY' }, ['--error-code', 'BUSY'], { code: 'GONE' }),
  errorOfJobItself: ofError({}, [], stepFailure('refused')),
}

/** These contradict a condition above, or set the same field. */
export const LONE_CONDITIONS: Readonly<Record<string, Condition>> = {
  errorByCause: {
    ...ofError({ byCause: true }, ['--by-cause'], stepFailure('reset')),
    others: { finished: { error: stepFailure('refused') } },
  },
  errorExact: {
    ...ofError({ exact: true }, null, {}),
    others: { finished: { error: { name: 'HttpError', message: 'refused' } } },
  },
  searchId: { route: { search: TARGET }, bystander: {} },
  searchIdAmongIds: { route: { search: TARGET, id: LISTED }, bystander: {} },
  searchJson: { route: { search: '{"plan":"pro"}' }, bystander: withInput({ plan: 'free' }) },
  searchText: { route: { search: 'urgent' }, bystander: withInput({ note: 'later' }) },
}

export function stateCondition(state: JobState, other: JobState): Condition {
  return { ...everywhere('state', state), bystander: { state: other } }
}

/** A change that takes a job filter. */
export interface JobChange {
  readonly method: string
  readonly api: (mill: Mill, which: JobFilter | string[]) => Promise<unknown>
  readonly command?: string
  readonly route?: readonly [name: string, body?: Fields]
  /** The state of the target, and that of the bystander of `state`. */
  readonly states: readonly (readonly [JobState, JobState])[]
  /** In the API and the command, the kind is an argument and not part of the filter. */
  readonly takesKind?: true
}

const mail = defineJob('mail', { queue: 'out', timeout: '9s', signals: { go: typed<number>() } })

/** A worker publishes the kind, which the command `jobs apply-options` reads. */
export async function publishMail(mill: Mill): Promise<void> {
  const worker = mill.worker().handle(mail, () => undefined)
  await worker.start()
  await worker.stop()
}

export const JOB_CHANGES: Readonly<Record<string, JobChange>> = {
  cancel: {
    method: 'jobs.cancel',
    api: (mill, which) => mill.jobs.cancel(which),
    command: 'jobs cancel',
    route: ['jobs/cancel'],
    states: [
      ['pending', 'running'],
      ['running', 'pending'],
    ],
  },
  'forced cancel': {
    method: 'jobs.cancel',
    api: (mill, which) => mill.jobs.cancel(which, { force: true }),
    command: 'jobs cancel --force',
    route: ['jobs/cancel', { force: true }],
    states: [['running', 'pending']],
  },
  retry: {
    method: 'jobs.retry',
    api: (mill, which) => mill.jobs.retry(which, { force: true }),
    command: 'jobs retry --force --yes',
    route: ['jobs/retry', { force: true }],
    states: [['dead', 'cancelled']],
  },
  acknowledge: {
    method: 'jobs.acknowledge',
    api: (mill, which) => mill.jobs.acknowledge(which),
    command: 'jobs acknowledge',
    route: ['jobs/acknowledge'],
    states: [['dead', 'cancelled']],
  },
  reschedule: {
    method: 'jobs.reschedule',
    api: (mill, which) => mill.jobs.reschedule(which, { priority: 1 }),
    command: 'jobs reschedule --priority 1',
    route: ['jobs/reschedule', { priority: 1 }],
    states: [['pending', 'running']],
  },
  remove: {
    method: 'jobs.remove',
    api: (mill, which) => mill.jobs.remove(which),
    command: 'jobs remove --yes',
    route: ['jobs/remove'],
    states: [
      ['dead', 'cancelled'],
      ['pending', 'dead'],
      ['completed', 'dead'],
    ],
  },
  applyOptions: {
    method: 'jobs.applyOptions',
    api: (mill, which) =>
      mill.jobs.applyOptions(mail, Array.isArray(which) ? { id: which } : which),
    command: 'jobs apply-options mail',
    states: [['pending', 'dead']],
    takesKind: true,
  },
  signal: {
    method: 'jobs.signal',
    api: (mill, which) => mill.jobs.signal(mail, which, 'go', 1),
    route: ['jobs/signal', { name: 'go' }],
    states: [['pending', 'running']],
    takesKind: true,
  },
}
