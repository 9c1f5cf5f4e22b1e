import { defineJob, defineStream, typed } from 'millrace'
import type { Mill } from 'millrace'
import { joinQueue } from '../../src/core/stored-queue.ts'
import { reasonForAll } from '../../src/dashboard/pause-all.ts'
import type { Setup } from '../support/mill.ts'
import { jobRows } from './job-rows.ts'
import type { Traits } from './job-rows.ts'
import { idOf, year } from './scene.ts'
import type { Fields, TableRow } from './scene.ts'

/** A change that selects by names or has a filter of its own, in each interface that offers it. */
export interface Case {
  readonly rows: readonly TableRow[]
  readonly prepare?: (mill: Mill) => Promise<unknown>
  /** The owners of the rows that must change. All others are bystanders. */
  readonly changed: readonly string[]
  readonly api?: readonly [method: string, call: (t: Setup) => Promise<unknown>]
  readonly command?: string
  readonly route?: readonly [name: string, body: Fields, status?: number]
}

const FIRST = idOf(0)
const PAST = year(2012)
const CUTOFF = year(2013)
// An age that ends within a day of the cutoff.
const AGE = `${Math.round((Date.now() - CUTOFF.getTime()) / 86_400_000)}d` as const
const LATER = year(2014)
const OUTDATED = { seen: { pausedSince: LATER.toISOString() } }
const mail = defineJob('mail', { queue: 'out', timeout: '9s', signals: { go: typed<number>() } })
const stream = defineStream('a', { data: typed<number>() })

/** The first job is the target. The others differ from it by their traits. */
function jobs(target: Traits, ...others: readonly Traits[]) {
  const rows = [{}, ...others].flatMap((each, n) => jobRows(idOf(n), { ...target, ...each }))
  return { rows, changed: [FIRST] }
}

const rowsOf = (table: string, shared: Fields, rows: readonly Fields[]): TableRow[] =>
  rows.map((row) => [table, { ...shared, ...row }])

const ended = jobs(
  {},
  { kind: 'mail2' },
  { state: 'completed' },
  { state: 'pending' },
  { finished: { finished_at: LATER } },
)
const keyed = jobs({ state: 'pending', key: 'k' }, { kind: 'mail2' }, { key: 'k2' })
const twins = jobs({ state: 'pending' }, {})
const families = jobs({}, { parent: FIRST }, {}, { parent: idOf(2) })

const streams = ['a', 'a2'].flatMap((name): TableRow[] => [
  ['streams', { stream: name, created_at: PAST }],
  ...rowsOf(
    'events',
    { stream: name, data: 1 },
    [PAST, LATER, LATER].map((published_at, n) => ({
      event_offset: n + 1,
      place: 0,
      id: idOf(n),
      published_at,
    })),
  ),
  ...rowsOf('consumers', { stream: name, token: 1, saved_offset: 1 }, [
    { consumer: 'c' },
    { consumer: 'c2' },
  ]),
])

const QUEUES = ['out', 'out2'].flatMap((queue) =>
  [undefined, 'acme', 'acme2'].map((group) => ({ queue: joinQueue(queue, group) })),
)
const queues = (paused_at: Date | null): TableRow[] => [
  ...jobRows(FIRST),
  ...rowsOf('queues', { paused_at }, QUEUES),
  ...rowsOf(
    'queue_limits',
    { override: { concurrency: 9 }, held_until: year(2200), changed_at: PAST, used_at: PAST },
    QUEUES,
  ),
]

const SCHEDULE = {
  kind: 'mail',
  queue: joinQueue('out', 'acme'),
  payload: 1,
  next_fire_at: year(2200),
  lease_ms: 30_000,
  every_ms: 60_000,
  catch_up: 1,
  priority: 5,
  skips_overlap: false,
}
const schedules = (shared: Fields = {}): TableRow[] =>
  rowsOf(
    'schedules',
    { ...SCHEDULE, ...shared },
    ['a', 'a2', 'ba'].map((schedule) => ({ schedule })),
  )

const locks = rowsOf(
  'locks',
  { holder: 'h', owner: 'o', token: 1, acquired_at: PAST, expires_at: year(2200), ttl_ms: 1 },
  [{ name: 'a' }, { name: 'a2' }],
)

// The target is last, so a lookup that takes the first halted key misses it.
const halted = [
  { kind: 'a2', key: 'k2' },
  { kind: 'a', key: 'k' },
  { kind: 'a', key: 'k2' },
].flatMap((line, n): TableRow[] => [
  ...jobRows(idOf(n), { kind: line.kind }),
  ['outbox_line', { ...line, job_id: idOf(n), due_at: PAST, halts: true }],
  ['outbox_heads', { ...line, job_id: idOf(n) }],
])

async function publishKinds(mill: Mill): Promise<void> {
  const worker = mill
    .worker()
    .handle(mail, () => undefined)
    .handle(defineJob('mail2'), () => undefined)
  await worker.start()
  await worker.stop()
}

async function inTransaction({ sql }: Setup, change: () => Promise<unknown>): Promise<void> {
  await sql.query('begin')
  try {
    await change()
  } finally {
    await sql.query('commit')
  }
}

function cleanup(finishedBefore: Date | typeof AGE, flags: string): Case {
  return {
    ...ended,
    api: [
      'jobs.cleanup',
      (t) => t.mill.jobs.cleanup({ finishedBefore, kind: 'mail', state: 'dead' }),
    ],
    command: `cleanup ${flags} --kind mail --state dead`,
  }
}

function trim(before: number | Date | typeof AGE): Case {
  return {
    rows: streams,
    changed: ['a/1'],
    api: ['streams.trim', (t) => t.mill.streams.trim(stream, { before })],
    command: `streams trim a --before ${before instanceof Date ? before.toISOString() : before}`,
  }
}

function queueCases(
  verb: 'pause' | 'resume' | 'limit',
  limits?: { concurrency?: number },
): Record<string, Case> {
  const rows = queues(verb === 'resume' ? PAST : null)
  const limitFlags =
    limits?.concurrency === undefined ? '--reset' : `--concurrency ${limits.concurrency}`
  const command = `queues ${verb} out${limits === undefined ? '' : ` ${limitFlags}`}`
  const route = (target: Fields) => [`queues/${verb}`, { queue: 'out', limits, ...target }] as const
  const both = (target: { group?: string }): Pick<Case, 'api' | 'route'> => ({
    api: [
      `queues.${verb}`,
      ({ mill }) =>
        verb === 'limit'
          ? mill.queues.limit('out', limits ?? {}, target)
          : mill.queues[verb]('out', target),
    ],
    route: route(target),
  })
  const ofGroup = { rows, changed: ['out/acme'] }
  return {
    [command]: { rows, changed: ['out'], command, ...both({}) },
    [`${command} for a group`]: {
      ...ofGroup,
      command: `${command} --group acme`,
      ...both({ group: 'acme' }),
    },
    [`${command} for a job's group`]: { ...ofGroup, route: route({ groupOf: FIRST }) },
    [`${command} after another change`]: { rows, changed: [], route: [...route(OUTDATED), 409] },
  }
}

function scheduleCase(verb: 'pause' | 'resume' | 'remove' | 'run'): Case {
  const method = verb === 'run' ? 'runNow' : verb
  return {
    rows: schedules(verb === 'resume' ? { paused_at: PAST } : {}),
    changed: ['a'],
    api: [`schedules.${method}`, (t) => t.mill.schedules[method]('a')],
    command: `schedules ${verb} a`,
    route: [`schedules/${verb}`, { name: 'a' }],
  }
}

export const CASES: Readonly<Record<string, Case>> = {
  'cleanup before a time': cleanup(CUTOFF, `--finished-before ${CUTOFF.toISOString()}`),
  'cleanup by age': cleanup(AGE, `--older-than ${AGE}`),
  'removal without descendants': {
    ...families,
    changed: [FIRST, `${idOf(1)}/link`],
    api: ['jobs.remove', (t) => t.mill.jobs.remove(FIRST)],
    command: `jobs remove ${FIRST} --yes`,
    route: ['jobs/remove', { ids: [FIRST] }],
  },
  'removal with descendants': {
    ...families,
    changed: [FIRST, idOf(1), `${idOf(1)}/link`],
    api: ['jobs.remove', (t) => t.mill.jobs.remove(FIRST, { descendants: true })],
    command: `jobs remove ${FIRST} --yes --descendants`,
    route: ['jobs/remove', { ids: [FIRST], descendants: true }],
  },
  'removal up to a limit': {
    ...twins,
    api: ['jobs.remove', (t) => t.mill.jobs.remove({ kind: 'mail' }, { limit: 1 })],
    route: ['jobs/remove', { filter: { kind: 'mail' }, limit: 1 }],
  },
  'retry of the counted jobs': {
    ...jobs({}, { finished: { finished_at: LATER } }),
    route: ['jobs/retry', { filter: { kind: 'mail' }, countedAt: CUTOFF }],
  },
  'cancel of the counted jobs': {
    ...jobs({ state: 'pending' }, { jobs: { created_at: LATER } }),
    route: ['jobs/cancel', { filter: { kind: 'mail' }, countedAt: CUTOFF }],
  },
  'cancel by key in a transaction': {
    ...keyed,
    api: [
      'in',
      (t) => inTransaction(t, () => t.mill.in(t.sql).jobs.cancel({ kind: 'mail', dedupKey: 'k' })),
    ],
  },
  'cancel_job in SQL': {
    ...twins,
    api: ['cancel_job', (t) => t.sql.query('select cancel_job($1)', [FIRST])],
  },
  'send_signal in SQL': {
    ...keyed,
    api: ['send_signal', (t) => t.sql.query(`select send_signal('mail', 'go', dedup_key => 'k')`)],
  },
  'signal to one job': {
    ...twins,
    api: ['signal', (t) => t.mill.signal(mail, FIRST, 'go', 1)],
    command: `jobs signal ${FIRST} go`,
    route: ['jobs/signal', { id: FIRST, name: 'go' }],
  },
  'trim before an offset': trim(2),
  'trim before a time': trim(CUTOFF),
  'trim by age': trim(AGE),
  'removal of a consumer': {
    rows: streams,
    changed: ['a/c'],
    api: ['streams.removeConsumer', (t) => t.mill.streams.removeConsumer(stream, 'c')],
    command: 'streams remove-consumer a c',
  },
  'save of an offset': {
    rows: streams,
    changed: ['a/c'],
    api: ['streams.save', (t) => t.mill.streams.save(stream, 'c', 2)],
  },
  'save of an offset by a producer': {
    rows: streams,
    changed: ['a/c'],
    api: ['saveOffset', (t) => t.mill.saveOffset(stream, 'c', 2)],
  },
  ...queueCases('pause'),
  ...queueCases('resume'),
  ...queueCases('limit', { concurrency: 2 }),
  ...queueCases('limit', {}),
  'new defaults of a queue': {
    rows: queues(null),
    changed: ['out'],
    api: ['queues.set', (t) => t.mill.queues.set('out', { priority: 1 })],
    command: 'queues set out --priority 1',
    route: ['queues/defaults', { queue: 'out', defaults: { priority: 1 } }],
  },
  'new defaults after another change': {
    rows: queues(null),
    changed: [],
    route: ['queues/defaults', { queue: 'out', defaults: { priority: 1 }, ...OUTDATED }, 409],
  },
  'pause of all queues': {
    rows: queues(null),
    prepare: (mill) => mill.queues.pause('out2'),
    changed: ['out'],
    route: ['queues/pause-all', {}],
  },
  'resume of all queues': {
    rows: queues(null),
    async prepare(mill) {
      await mill.queues.pause('out', { why: reasonForAll('deploy') })
      await mill.queues.pause('out', { group: 'acme' })
      await mill.queues.pause('out2', { why: 'outage' })
    },
    changed: ['out'],
    route: ['queues/resume-all', {}],
  },
  'resume of all queues after another pause': {
    rows: queues(null),
    prepare: (mill) => mill.queues.pause('out', { why: reasonForAll('deploy') }),
    changed: [],
    route: ['queues/resume-all', { seen: { out: PAST.toISOString() } }, 409],
  },
  'pause of a schedule': scheduleCase('pause'),
  'resume of a schedule': scheduleCase('resume'),
  'outdated pause of a schedule': {
    rows: schedules({}),
    changed: [],
    route: ['schedules/pause', { name: 'a', ...OUTDATED }, 409],
  },
  'outdated resume of a schedule': {
    rows: schedules({ paused_at: PAST }),
    changed: [],
    route: ['schedules/resume', { name: 'a', ...OUTDATED }, 409],
  },
  'removal of a schedule': scheduleCase('remove'),
  'run of a schedule': scheduleCase('run'),
  'replacement of a schedule': {
    rows: schedules(),
    changed: ['a'],
    api: ['schedule', (t) => t.mill.schedule('a', { kind: mail, every: '1h', overlap: 'allow' })],
    command: 'schedules set a mail --every 1h --no-skip-overlap',
  },
  'prune of schedules': {
    rows: schedules(),
    changed: ['a'],
    api: ['schedules.prune', (t) => t.mill.schedules.prune(['a2'], { prefix: 'a' })],
  },
  'new options for one schedule': {
    rows: schedules(),
    prepare: publishKinds,
    changed: ['a'],
    api: [
      'jobs.applyOptions',
      (t) => t.mill.jobs.applyOptions(mail, { schedule: 'a' }, { schedules: true }),
    ],
    command: 'jobs apply-options mail --schedules --schedule a',
  },
  'new options for the schedules of a group': {
    rows: rowsOf('schedules', SCHEDULE, [
      { schedule: 'a' },
      { schedule: 'kind', kind: 'mail2' },
      { schedule: 'queue', queue: joinQueue('out2', 'acme') },
      { schedule: 'group', queue: joinQueue('out', 'acme2') },
    ]),
    prepare: publishKinds,
    changed: ['a'],
    api: [
      'jobs.applyOptions',
      (t) => t.mill.jobs.applyOptions(mail, { queue: 'out', group: 'acme' }, { schedules: true }),
    ],
    command: 'jobs apply-options mail --schedules --queue out --group acme',
  },
  'release of a lock': {
    rows: locks,
    changed: ['a'],
    api: ['locks.release', (t) => t.mill.locks.release('a')],
    command: 'locks release a --token 1',
    route: ['locks/release', { name: 'a' }],
  },
  'release of a lock with another token': {
    rows: locks,
    changed: [],
    api: ['locks.release', (t) => t.mill.locks.release('a', { token: 2 })],
    command: 'locks release a --token 2',
    route: ['locks/release', { name: 'a', token: 2 }, 409],
  },
  'skip of a dead message': {
    rows: halted,
    changed: [idOf(2)],
    api: ['outboxes.skip', (t) => t.mill.outboxes.skip('a', 'k2')],
    command: 'outboxes skip a k2',
    route: ['outboxes/skip', { outbox: 'a', id: idOf(2) }],
  },
  'forgetting a kind': {
    rows: [],
    prepare: publishKinds,
    changed: ['mail'],
    api: ['kinds.forget', (t) => t.mill.kinds.forget('mail')],
    command: 'kinds forget mail',
  },
}
