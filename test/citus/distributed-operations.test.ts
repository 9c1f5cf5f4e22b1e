import { afterAll, beforeAll, expect, test } from 'vitest'
import { ROUTES } from '../../src/dashboard/routes/routes.ts'
import { versionProblem } from '../../src/database/citus/distributed/start-check.ts'
import { diagnoseWithLimits } from '../../src/health/diagnose.ts'
import { LIMITS } from '../../src/health/doctor/check.ts'
import type { Limits } from '../../src/health/doctor/check.ts'
import {
  defineJob,
  defineOutbox,
  defineStream,
  GiveUp,
  open,
  partitions,
  typed,
} from '../../src/index.ts'
import type { Finding, Mill } from '../../src/index.ts'
import { boardOf } from '../dashboard/board.ts'
import { setupFleet } from '../fleet/setup.ts'
import { millrace, millraceProcess, moduleFolder } from '../support/command-line.ts'
import type { ModuleFolder } from '../support/command-line.ts'
import { until } from '../support/until.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { connectTo, holderOf, inDoubt, move } from './distributed.ts'

const schema = 'millrace_0'
let cluster: Cluster
let folder: ModuleFolder
/** Its role has only the documented grants. */
let url: string
let mill: Mill

const run = (line: string, database = url) =>
  millrace([...line.split(' '), '-s', schema, '-d', database])
const runFleet = (line: string, env = {}) =>
  millraceProcess([...line.split(' '), '--fleet', folder.path('fleet.mjs')], {
    env: { URL: url, COUNT: '2', ...env },
  })

/** Test servers are not durable. */
async function findings(limits: Partial<Limits> = {}): Promise<readonly Finding[]> {
  const found = await diagnoseWithLimits(url, { schema }, { ...LIMITS, ...limits })
  return found.findings.filter(({ code, rule }) => code !== 'not-durable' && rule === undefined)
}

beforeAll(async () => {
  cluster = await startCluster()
  folder = await moduleFolder({
    'fleet.mjs': `import { partitions } from 'millrace'
      export const members = partitions({ env: 'URL' }, Number(process.env.COUNT))`,
  })
  const owner = cluster.coordinator.url()
  url = owner.replace('postgres@', 'app@')
  await cluster.coordinator.sql('create role app login')
  await runFleet('migrate up --distribute', { URL: owner })
  await runFleet('migrate grants --role app', { URL: owner })
  mill = await open(url, { schema, logger: false })
}, 300_000)

afterAll(async () => {
  await mill?.close()
  await Promise.all([folder[Symbol.asyncDispose](), cluster.close()])
})

test('a healthy cluster has no findings, and the holder is checked', async () => {
  const { port } = await holderOf(cluster, schema)
  const { passed, skipped, findings: found } = await mill.health.diagnose()

  expect(
    found.filter(({ subject }) => !/^(?:fsync|synchronous_commit)/.test(subject ?? '')),
  ).toEqual([])
  expect(found.map(({ subject }) => subject)).toContain(`fsync on node 127.0.0.1:${port}`)
  expect(skipped.filter((text) => !text.includes('pg_read_all_'))).toEqual([])
  expect(passed).toContain('all Citus nodes are reachable, and no move is waiting')
})

test('another partition count is refused, and creates no schema', async () => {
  const owner = cluster.coordinator.url()
  const cure = 'Use partitions(database, 2)'
  const fewer = await setupFleet({ members: partitions(url, 1) })
  const more = await setupFleet({ members: partitions(owner, 3), migrate: 'auto' })

  await expect(fewer.for('acme')).rejects.toThrow(cure)
  await expect(more.get('millrace_2')).rejects.toThrow(cure)
  for (const line of ['migrate up --distribute', 'migrate up --member millrace_2'])
    expect(JSON.stringify(await runFleet(line, { URL: owner, COUNT: '3' }))).toContain(cure)
  expect(
    await cluster.coordinator.sql(`select from pg_namespace where nspname = 'millrace_2'`),
  ).toEqual([])
})

test('other nodes, other major versions and imports are refused', async () => {
  await expect(open(cluster.nodes[0].url(), { schema })).rejects.toThrow(
    'Connect to the coordinator',
  )
  for (const version of ['12.1.6', '16.0devel'])
    expect(versionProblem(version)?.what).toContain(version)
  expect((await run('import pg-boss')).err).toContain('cannot be imported into a distributed')
})

test.each([
  `alter table ${schema}.journal alter id drop default`,
  `alter table ${schema}.ready set (autovacuum_enabled = false)`,
  `do 'begin set local citus.enable_unsafe_triggers = on; alter table ${schema}.jobs disable trigger jobs_two_phase; end'`,
])('the cure works on the coordinator after: %s', async (damage) => {
  await cluster.coordinator.sql(damage)
  const found = await findings()
  expect(found).toHaveLength(1)
  await cluster.coordinator.sql(found[0]?.cure ?? '')
  expect(await findings()).toEqual([])
})

test('a queue-wide limit in several partitions is a warning', async () => {
  await using other = await open(url, { schema: 'millrace_1' })
  await mill.queues.limit('single', { concurrency: 1 })
  for (const each of [mill, other]) {
    await each.queues.limit('shared', { concurrency: 1 })
    await each.queues.limit('grouped', { perGroup: { concurrency: 1 } })
  }
  const { code, out } = await runFleet('doctor')

  expect(code).toBe(0)
  expect(out.match(/\w+: this queue has a limit in \d/g)).toEqual([
    'shared: this queue has a limit in 2',
  ])
})

const task = defineJob('task', { signals: { go: typed<undefined>() } })
const hooks = defineOutbox('hooks', { message: typed<string>(), key: (key) => key, onDead: 'halt' })

/** A dead and a pending job, and a halted outbox key, a schedule, an event and a lock with this name. */
async function seed(name: string): Promise<Record<'dead' | 'pending' | 'message', string>> {
  await using worker = mill
    .worker()
    .handle(task, async (_input, job) => {
      await job.step('first', () => 1)
      throw new GiveUp('broken')
    })
    .deliver(hooks, () => Promise.reject(new GiveUp('gone')))
  const { id: dead } = await mill.enqueue(task)
  const { id: pending } = await mill.enqueue(task, undefined, { delay: '1d', group: 'acme' })
  const { id: message } = await mill.send(hooks, name)
  await worker.start()
  await Promise.allSettled([mill.jobs.wait(dead), mill.jobs.wait(message)])
  await mill.schedule(name, { every: '1d', kind: task })
  await mill.publish(defineStream(name, { data: typed<number>() }), 1)
  await mill.tryLock(name, { ttl: '1h' })
  return { dead, pending, message }
}

test('commands work with the documented grants', async () => {
  const { dead, pending } = await seed('cli')
  const lines = `migrate status; verify; stats; metrics; workers; decisions; cleanup --older-than 1d; notify news hello; enqueue task
    jobs list; jobs count; jobs dead; jobs failures; jobs show ${dead}; jobs journal ${dead}; jobs log ${dead}; jobs steps ${dead}
    jobs explain ${pending}; jobs copy ${dead}; jobs acknowledge ${dead}; jobs retry ${dead}; jobs signal ${pending} go
    jobs reschedule ${pending} --delay 2d; jobs cancel ${pending}; jobs remove ${pending} --yes
    queues list; queues next default; queues groups default; queues pause q; queues resume q; queues limit q --concurrency 2; queues set q --priority 3
    kinds list; kinds show task; kinds forget task; locks list; locks release cli; outboxes list; outboxes halted; outboxes skip hooks cli
    schedules set new task --every 1d; schedules list; schedules next cli; schedules pause cli; schedules resume cli; schedules run cli; schedules remove cli
    streams publish cli 2; streams list; streams read cli; streams offsets cli; streams trim cli --before 1`
  const failures = []
  for (const line of lines.split(/[;\n]\s*/)) {
    const { code, out, err } = await run(line)
    if (code !== 0) failures.push(`${line}: ${out}${err}`)
  }
  expect(failures).toEqual([])
})

test('every dashboard route works with the documented grants', async () => {
  const { dead, pending, message } = await seed('web')
  const board = boardOf(mill, { allowDelete: true })
  const queue = { queue: 'default' }
  const name = { name: 'web' }
  const queries: Record<string, string> = {
    'kinds/options': 'kind=task',
    'queues/next': 'queue=default',
    'queues/backlog': 'queue=default',
    'queues/exists': 'queue=unknown',
    'queues/decisions': 'queue=default',
    'streams/events': 'stream=web',
  }
  const bodies = {
    'jobs/query': { text: 'web' },
    names: { text: 'web' },
    'jobs/signal': { id: pending, name: 'go' },
    'jobs/reschedule': { ids: [pending], priority: 2 },
    'jobs/cancel': { ids: [pending] },
    'jobs/remove': { ids: [pending] },
    'jobs/copy': { id: dead },
    'jobs/acknowledge': { ids: [dead] },
    'jobs/retry': { filter: { state: ['dead'], kind: ['task'] } },
    'jobs/enqueue': { kind: 'task' },
    'queues/groups': queue,
    'queues/pause': queue,
    'queues/resume': queue,
    'queues/pause-all': {},
    'queues/resume-all': {},
    'queues/limit': { ...queue, limits: { concurrency: 5 } },
    'queues/defaults': { ...queue, defaults: { priority: 3 } },
    'schedules/query': { text: 'web' },
    'schedules/pause': name,
    'schedules/resume': name,
    'schedules/run': name,
    'schedules/remove': name,
    'locks/release': name,
    'outboxes/skip': { outbox: 'hooks', id: message },
  }
  const responses = new Map<string, unknown>()
  for (const key of [...ROUTES.keys()].filter((each) => each.startsWith('GET'))) {
    const route = key.slice('GET '.length)
    const { status, text } = await board.get(
      `api/${route.replace(/:id|<id>/, dead)}?${queries[route] ?? ''}`,
    )
    responses.set(key, status === 200 || text)
  }
  for (const [route, body] of Object.entries(bodies)) {
    const { status, text } = await board.post(`api/${route}`, body)
    responses.set(`POST ${route}`, status === 200 || text)
  }
  expect(responses).toEqual(new Map([...ROUTES.keys()].map((key) => [key, true])))
})

test('a prepared transaction and the move that waits for it are reported, with their cure', async () => {
  await inDoubt(cluster, { victim: await holderOf(cluster, schema) }, (tx) =>
    mill.in(tx).enqueue(task),
  )
  expect(await findings()).toEqual([])
  const moved = move(cluster, schema)
  const found = await until(async () => {
    const all = await findings({ preparedMs: 0, moveMs: 0 })
    return all.length > 1 && all
  })

  expect(found).toMatchObject([
    { code: 'old-snapshot' },
    {
      subject: `move of schema ${schema}`,
      message: expect.stringContaining('a prepared transaction'),
    },
  ])
  await cluster.coordinator.sql(found[1]?.cure ?? '')
  await moved
  expect(await findings({ moveMs: 0 })).toEqual([])
})

test('a logical move that waits for an open transaction is reported, with its cure', async () => {
  const holder = await holderOf(cluster, schema)
  await using tx = await connectTo(holder.url())
  await tx.query('begin; select pg_current_xact_id()')
  const moved = move(cluster, schema, { mode: 'force_logical' })
  const { subject, cure } = await until(async () => (await findings({ moveMs: 500 }))[0])

  expect(subject).toBe(`move from node 127.0.0.1:${holder.port}`)
  await holder.sql(cure.slice(cure.indexOf('select')))
  await moved
})

test('a stopped holder is an error that names it', async () => {
  const holder = await holderOf(cluster, schema)
  await holder.crash()

  expect(await findings()).toMatchObject([
    { code: 'unreachable', level: 'error', subject: schema },
    { code: 'unreachable', level: 'error', subject: `node 127.0.0.1:${holder.port}` },
  ])
})
