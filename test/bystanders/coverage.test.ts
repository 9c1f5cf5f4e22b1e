// A new method, filter field, command, flag or writing route fails here. If it selects rows to delete or change, add a
// case to job-cases.ts or other-cases.ts. Otherwise, add it to a list below.
import { readFileSync } from 'node:fs'
import type { Command } from 'commander'
import { expect, test } from 'vitest'
import { createProgram } from '../../src/cli/program.ts'
import { BODY_ONLY_FIELDS, FILTER_FIELDS } from '../../src/dashboard/routes/jobs-filter.ts'
import { ROUTES } from '../../src/dashboard/routes/routes.ts'
import { FILTER_OPTIONS } from '../../src/jobs/inspect/list/filter.ts'
import { boardOf } from '../dashboard/board.ts'
import { CONDITIONS, JOB_CHANGES, LONE_CONDITIONS, stateCondition } from './job-cases.ts'
import { CASES } from './other-cases.ts'
import { sharedSetup } from './scene.ts'

const list = (text: string): string[] => text.split(/,\s+/)

// These read, add rows, or run work.
const OTHER_METHODS = list(`jobs.get, jobs.list, jobs.dead, jobs.failures, jobs.journal, jobs.log,
  jobs.steps, jobs.signals, jobs.wait, jobs.waitForStep, jobs.copy, jobs.kindOf, jobs.explain,
  jobs.events, jobs.stats, jobs.count, jobs.rates, jobs.timeSeries, jobs.totals, jobs.follow,
  kinds.list, kinds.get, kinds.declared, queues.list, queues.next, queues.groups, queues.backlog,
  workers.list, decisions.list, decisions.record, schedules.list, schedules.overview, schedules.next,
  schedules.search, schedules.stats, streams.read, streams.offset, streams.consumers, streams.list,
  outboxes.list, outboxes.halted, health.attention, health.diagnose, locks.list, enqueue, enqueueMany,
  publish, publishMany, send, notify, listen, subscribe, consume, worker, work, claim, tryLock,
  lock, withLock, close, constructor`)
const OTHER_COMMANDS = list(`verify, doctor, statements, enqueue, work, workers, notify, listen,
  decisions, stats, dashboard, metrics, jobs list, jobs count, jobs dead, jobs failures, jobs show,
  jobs journal, jobs log, jobs steps, jobs explain, jobs wait, jobs copy, queues list, queues next,
  queues groups, kinds list, kinds show, schedules list, schedules next, locks list, streams list,
  streams read, streams follow, streams publish, streams offsets, outboxes list, outboxes halted`)
const OTHER_ROUTES = list('POST jobs/copy, POST jobs/enqueue')

// These work on a whole namespace. The exception is `import --only`: see import.test.ts.
const NAMESPACE_COMMANDS = list(`demo, bench, import, migrate up, migrate status, migrate grants,
  migrate export, migrate label, migrate copy`)

// These say what to write and how, but not where.
const COMMON_FLAGS = list('--by, --why, --dry-run')
const VALUE_FLAGS: Readonly<Record<string, string>> = {
  'jobs retry': '--due, --from, --discard-signals',
  'jobs reschedule': '--at, --delay, --to-queue',
  'jobs apply-options': '--module, --force',
  'jobs signal': '--signal-id',
  'queues resume': '--keep-hold',
  'queues limit': `--rate, --burst, --rates, --counts, --group-concurrency, --group-rate,
    --group-burst, --group-rates, --group-counts, --priority-first, --turns-by`,
  'queues set': '--failures, --crashes, --timeout, --expires, --lease',
  'schedules set': `--cron, --timezone, --catch-up, --skip-overlap, --no-skip-overlap, --queue, --group, --cost,
    --declared, --expires, --timeout, --dedup-key, --dedup-scope, --priority, --failures, --crashes,
    --end-at, --max-jobs`,
}
const VALUE_PARAMETERS = list(
  `newId, why, dryRun, cursor, from, due, discardSignals, at, data, signalId, keepHold`,
)

// A case cannot show which options its function passes, so their types are pinned.
const OPTION_TYPES = {
  CleanupFilter: 'finishedBefore, kind, state',
  KeyFilter: 'kind, dedupKey',
  ErrorKey: 'name, message, status, code, exact, byCause',
  TrimOptions: 'before',
  PruneOptions: 'prefix, dryRun',
  GroupDecisionOptions: 'group',
  ResumeOptions: 'keepHold',
  Bulk: 'dryRun, onProgress, signal',
  StepOptions: 'by, why, within, cursor, limit',
  CancelOptions: 'force',
  RetryOptions: 'due, from, discardSignals, force',
  RemoveOptions: 'descendants',
  ApplyOptions: 'force, schedules',
}

const t = sharedSetup()
const conditions = [
  ...Object.values({ ...CONDITIONS, ...LONE_CONDITIONS }),
  stateCondition('dead', 'cancelled'),
]
const changes = Object.values(JOB_CHANGES)
const cases = Object.values(CASES)

const without = (names: readonly string[], known: readonly unknown[]): string[] =>
  names.filter((name) => !known.includes(name))

const fields = (via: 'api' | 'route') => conditions.flatMap((each) => Object.keys(each[via] ?? {}))

test('each field of a job filter has a bystander', () => {
  expect.soft(without(FILTER_OPTIONS, fields('api'))).toEqual([])
  expect.soft(without([...FILTER_FIELDS, ...BODY_ONLY_FIELDS], fields('route'))).toEqual([])
})

test.each(Object.entries(OPTION_TYPES))('%s has no field without a case', (name, fields) => {
  const api = readFileSync(new URL('../../api.txt', import.meta.url), 'utf8')
  const [declaration = ''] = new RegExp(`^interface ${name} [^]*?^}`, 'm').exec(api) ?? []
  expect(declaration.match(/(?<=^ {2}(?:readonly )?)\w+(?=\??:)/gm)).toEqual(list(fields))
})

test('each method that changes rows has a case', () => {
  const methods = Object.entries(t().mill).flatMap(([name, member]: [string, object | undefined]) =>
    typeof member === 'function' ? name : Object.keys(member ?? {}).map((key) => `${name}.${key}`),
  )
  methods.push(...Object.getOwnPropertyNames(Object.getPrototypeOf(t().mill)))
  const tested = [...changes.map(({ method }) => method), ...cases.map(({ api }) => api?.[0])]
  expect(without(methods, tested).toSorted()).toEqual(OTHER_METHODS.toSorted())
})

function leavesOf(parent: Command, prefix = ''): (readonly [string, Command])[] {
  return parent.commands.flatMap((each) =>
    each.commands.length === 0
      ? [[prefix + each.name(), each] as const]
      : leavesOf(each, `${prefix}${each.name()} `),
  )
}

test('each command that changes rows has a case for each of its filters', () => {
  const filterFlags = conditions.flatMap(({ command }) => command ?? []).join(' ')
  const lines = [
    ...changes.flatMap(({ command }) => command ?? []).map((line) => `${line} ${filterFlags}`),
    ...cases.flatMap(({ command }) => command ?? []),
  ]
  const untested = leavesOf(createProgram(false)).flatMap(([name, { options }]) => {
    const words = lines.flatMap((line) => (line.startsWith(`${name} `) ? line.split(' ') : []))
    if (words.length === 0) return name
    const known = [...words, ...COMMON_FLAGS, ...list(VALUE_FLAGS[name] ?? '')]
    const flags = options.map(({ long, flags }) => long ?? flags)
    return without(flags, known).map((flag) => `${name} ${flag}`)
  })
  expect(untested.toSorted()).toEqual([...OTHER_COMMANDS, ...NAMESPACE_COMMANDS].toSorted())
})

/** Some routes check their parameters in the handler, so only the error lists them. */
async function parametersOf(route: string, body: object): Promise<string[]> {
  const board = boardOf(t().mill, { allowDelete: true })
  const { text } = await board.post(`api/${route}`, { ...body, unknown: 1 })
  return list(/It takes ([\w, ]+)/.exec(text)?.[1] ?? text)
}

test('each writing route has a case for each of its filters', async () => {
  // One function reads these for all changes to jobs.
  const selection = { ids: [], filter: {}, countedAt: '', limit: 1, expected: {} }
  const requests = [
    ...changes.flatMap(({ route }) =>
      route ? { name: route[0], body: { ...route[1], ...selection } } : [],
    ),
    ...cases.flatMap(({ route }) => (route ? { name: route[0], body: route[1] } : [])),
  ]
  const writing = [...ROUTES].flatMap(([name, { type }]) => (type === 'change' ? name : []))
  const tested = requests.map(({ name }) => `POST ${name}`)
  expect.soft(without(writing, tested).toSorted()).toEqual(OTHER_ROUTES)
  for (const { name, body } of requests) {
    const sent = requests.flatMap((each) => (each.name === name ? Object.keys(each.body) : []))
    const parameters = await parametersOf(name, body)
    expect.soft(without(parameters, [...sent, ...VALUE_PARAMETERS]), name).toEqual([])
  }
})
