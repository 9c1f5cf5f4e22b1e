import type { JobFilter, JobState } from 'millrace'
import { beforeAll, describe, expect, test } from 'vitest'
import {
  CONDITIONS,
  JOB_CHANGES,
  LONE_CONDITIONS,
  publishMail,
  stateCondition,
  TARGET,
  UNLISTED,
} from './job-cases.ts'
import { slowUnless } from '../support/tags.ts'
import type { Condition, JobChange } from './job-cases.ts'
import { jobRows } from './job-rows.ts'
import type { Traits } from './job-rows.ts'
import { changedBy, idOf, post, replaceRows, runCommand, sharedSetup } from './scene.ts'
import type { Fields, TableRow } from './scene.ts'

type Via = 'api' | 'command' | 'route'
type Selection = readonly (readonly [name: string, condition: Condition])[]

// Each of these makes the change use another statement to find its jobs.
const ACCESS_PATHS = new Set(['id', 'parent', 'dedupKey', 'search', 'text'])

const t = sharedSetup()
let published: readonly TableRow[] = []

beforeAll(async () => {
  await publishMail(t().mill)
  const { rows } = await t().sql.query<Fields>('select * from kinds')
  published = rows.map((row) => ['kinds', row])
})

function usable(conditions: typeof CONDITIONS, via: Via, state: JobState): Selection {
  return Object.entries(conditions).filter(
    ([, each]) => via in each && (each.states?.includes(state) ?? true),
  )
}

/** Stores the target between its bystanders, and returns their names by id. */
async function storeJobs(selection: Selection, state: JobState): Promise<Map<string, string>> {
  const target: Traits = Object.assign({ state }, ...selection.map(([, { others }]) => others))
  const names = new Map([[TARGET, 'target']])
  const rows = selection.flatMap(([name, { bystander }], index) => {
    const id = name === 'id' ? UNLISTED : idOf(index % 2 === 0 ? 48 - index : 51 + index)
    names.set(id, `bystander of ${name}`)
    return jobRows(id, { ...target, ...bystander })
  })
  await replaceRows(t(), [...published, ...jobRows(TARGET, target), ...rows])
  return names
}

function filterOf(selection: Selection, via: 'api' | 'route'): JobFilter {
  const parts = selection.map(([, condition]) => condition[via])
  const errors = parts.flatMap((part) => part?.error ?? [])
  return Object.assign({}, ...parts, errors.length > 0 && { error: Object.assign({}, ...errors) })
}

function applyFilter(change: JobChange, via: Via, selection: Selection): Promise<unknown> {
  const { command = '', route: [route, body] = [''] } = change
  if (via === 'route') return post(t(), route, { ...body, filter: filterOf(selection, via) })
  const rest = selection.filter(([name]) => name !== 'kind' || change.takesKind !== true)
  if (via === 'api') return change.api(t().mill, filterOf(rest, via))
  return runCommand(t(), [...command.split(' '), ...rest.flatMap(([, each]) => each.command ?? [])])
}

function applyToId(change: JobChange, via: Via): Promise<unknown> {
  const { command = '', route: [route, body] = [''] } = change
  if (via === 'route') return post(t(), route, { ...body, ids: [TARGET] })
  if (via === 'api') return change.api(t().mill, [TARGET])
  return runCommand(t(), [...command.split(' '), change.takesKind ? `--id=${TARGET}` : TARGET])
}

const CASES = Object.entries(JOB_CHANGES).flatMap(([verb, change]) =>
  (['api', 'command', 'route'] as const)
    .filter((via) => via in change)
    .flatMap((via) => change.states.map(([state, other]) => ({ verb, change, via, state, other }))),
)

describe.each(CASES)('$verb of a $state job by $via', ({ verb, change, via, state, other }) => {
  const all = usable(CONDITIONS, via, state)
  const selections = new Map<string, Selection>([
    ['all filters', all],
    // Other conditions imply a state, so they would spare this bystander too.
    ['state', [['state', stateCondition(state, other)]]],
  ])
  // A command only translates its flags, and costs a connection.
  for (const path of via === 'command' ? [] : ['no key', 'parent', 'dedupKey']) {
    selections.set(
      `most filters and ${path}`,
      all.filter(([name]) => name === path || !ACCESS_PATHS.has(name)),
    )
  }
  // The changes share the code that selects jobs, so one change tries these variants.
  if (verb === 'remove' && state === 'dead') {
    for (const each of [...(via === 'command' ? [] : all), ...usable(LONE_CONDITIONS, via, state)])
      selections.set(each[0], [each])
  }
  if (verb === 'remove' && via === 'route')
    selections.set(
      'most filters and a search',
      all.filter(([name]) => !['id', 'parent', 'dedupKey'].includes(name)),
    )
  // Kind and key have a shortcut, which must not ignore a third condition.
  if ((verb === 'cancel' || verb === 'signal') && state === 'pending' && via === 'api') {
    for (const [third] of all) {
      const selection = all.filter(([name]) => ['kind', 'dedupKey', third].includes(name))
      selections.set(selection.map(([name]) => name).join(', '), selection)
    }
  }

  // Commands and routes pass their filter to the API, so one state of each is quick.
  const options = slowUnless(via === 'api' || state === change.states[0]?.[0])

  test.each([...selections])(
    'with %s, only the target changes',
    options,
    async (_title, selection) => {
      const names = await storeJobs(selection, state)
      const changed = await changedBy(t(), () => applyFilter(change, via, selection))
      const jobs = changed.filter((owner) => owner !== `${TARGET}/link`)
      expect(jobs.map((id) => names.get(id) ?? id)).toEqual(['target'])
    },
  )

  test('with an id, its twin is spared', options, async () => {
    await storeJobs([['id', { bystander: {} }]], state)
    expect(await changedBy(t(), () => applyToId(change, via))).toEqual([TARGET])
  })
})

test.each(['pending', 'dead'] as const)(
  'each %s bystander matches all other filters',
  async (state) => {
    const all = usable(CONDITIONS, 'api', state)
    const names = await storeJobs(all, state)
    for (const [omitted] of all) {
      // An error filter always has a name and a message, so it is omitted as a whole.
      const prefix = omitted.replace(/^error(?!Status|Code).*/, 'error')
      const filter = filterOf(
        all.filter(([name]) => !name.startsWith(prefix)),
        'api',
      )
      const found = []
      for await (const { id } of t().mill.jobs.list(filter)) found.push(names.get(id))
      expect.soft(found).toContain(`bystander of ${omitted}`)
    }
  },
)
