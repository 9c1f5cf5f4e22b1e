import type { Mill } from 'millrace'
import type { DashboardOptions } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import type { Route } from '../../src/dashboard/route.ts'
import { ROUTES } from '../../src/dashboard/routes/routes.ts'
import { openScene } from '../health/scene.ts'
import { boardOf } from './board.ts'
import { FLAGS, MARKED, marked, PARAMETERS, PLACES, plant } from './marked-values.ts'
import { slowUnless } from '../support/tags.ts'

type Options = Partial<DashboardOptions<unknown>>
type Fields = Readonly<Record<string, unknown>>

/** Each known value of a parameter alone, and with all flags set. A route that does not list its parameters is tried with all values. */
function requestsOf({ names, type }: Route, ids: readonly string[]): readonly Fields[] {
  const known = { ...PARAMETERS, ...(type === 'change' && { id: ids, ids: [ids] }) }
  const singles = Object.entries(known)
    .filter(([name]) => names?.includes(name) ?? true)
    .flatMap(([name, values]) => values.map((value: unknown) => ({ [name]: value })))
  const flags = Object.entries(FLAGS).filter(([name]) => names?.includes(name))
  const plain = [{}, ...singles]
  if (flags.length === 0) return plain
  return [...plain, ...plain.map((fields) => ({ ...fields, ...Object.fromEntries(flags) }))]
}

/** Calls routes, and returns the places whose values they showed, each with one route that did. */
async function read(
  { mill, ids }: { mill: Mill; ids: readonly string[] },
  options: Options,
  isIncluded = (route: Route) => route.type !== 'change',
) {
  const board = boardOf(mill, { showOutput: true, allowDelete: true, ...options })
  const shown: Record<string, string> = {}
  const succeeded = new Set<string>()
  const note = (route: string, text: string): void => {
    const cursors = Array.from(text.matchAll(/"next":"([\w-]+)"/g), ([, cursor = '']) =>
      Buffer.from(cursor, 'base64url').toString(),
    )
    for (const [, place = ''] of [text, ...cursors].join().matchAll(MARKED)) shown[place] ??= route
  }
  for (const [key, route] of ROUTES.entries().filter(([, each]) => isIncluded(each))) {
    const [method, name = ''] = key.split(' ')
    const paths = name.includes('<id>') ? ids.map((id) => name.replace('<id>', id)) : [name]
    const requests = name.includes('<id>') && route.names === null ? [{}] : requestsOf(route, ids)
    const calls = paths.flatMap((path) => requests.map((fields) => ({ path, fields })))
    for (const { path, fields } of calls) {
      const query = new URLSearchParams(Object.entries(fields).map((field) => field.map(String)))
      const { status, text } = await (method === 'GET'
        ? board.get(`api/${path}?${query.toString()}`)
        : board.post(`api/${path}`, fields))
      expect(status, `${key} with ${JSON.stringify(fields)}`).toBeLessThan(500)
      if (status === 200) succeeded.add(key)
      note(key, text)
    }
  }
  note('GET metrics', (await board.get('metrics')).text)
  return { shown, succeeded }
}

const unchanged = (value: unknown): unknown => value
const masking = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value).replaceAll(MARKED, '***'))
const throwing = (): never => {
  throw new Error('no rule')
}

const viewer: Options = { access: () => 'view' }

async function readAll(options: Options) {
  await using scene = await openScene()
  return await read({ mill: scene.mill, ids: await plant(scene.mill) }, options)
}

test('without redaction an operator sees every marked value, and every route responds', async () => {
  const { shown, succeeded } = await readAll({ redact: unchanged })
  expect(Object.keys(shown).toSorted()).toEqual(PLACES.toSorted())
  const reads = [...ROUTES].filter(([, { type }]) => type !== 'change').map(([key]) => key)
  expect(new Set(reads).difference(succeeded), 'add a value to PARAMETERS').toEqual(new Set())
})

test('without redaction a viewer sees only the names of steps and signals', async () => {
  const { shown } = await readAll({ ...viewer, redact: unchanged })
  expect(Object.keys(shown).toSorted(), `shown: ${JSON.stringify(shown)}`).toEqual([
    'signalName',
    'stepName',
  ])
})

for (const [title, options, isQuick] of [
  ['an operator with the default', {}, true],
  ['an operator with a masking redact', { redact: masking }, true],
  ['an operator with a redact that throws', { redact: throwing }, false],
  ['a viewer with the default', viewer, false],
  ['a viewer with a masking redact', { ...viewer, redact: masking }, false],
] as const) {
  test(`no route shows a marked value to ${title}`, slowUnless(isQuick), async () => {
    expect((await readAll(options)).shown).toEqual({})
  })
}

test.each<readonly [string, Options]>([
  ['the default', {}],
  ['a masking redact', { redact: masking }],
])('no action shows a value that %s hides', { tags: ['slow'] }, async (_name, options) => {
  await using scene = await openScene()
  const planted = { mill: scene.mill, ids: await plant(scene.mill) }
  expect((await read(planted, options, ({ type }) => type === 'change')).shown).toEqual({})
  // The audit log has new entries.
  expect((await read(planted, options)).shown).toEqual({})
})

test('no filter matches a hidden value', async () => {
  await using scene = await openScene()
  await plant(scene.mill)
  async function matches(options: Options): Promise<readonly boolean[]> {
    const board = boardOf(scene.mill, options)
    const responses = await Promise.all([
      board.post('api/jobs/query', { dedupKey: marked('key') }),
      board.post('api/jobs/query', { search: marked('key') }),
      board.post('api/jobs/query', { text: marked('input') }),
      board.post('api/jobs/query', { group: marked('group') }),
      board.post('api/queues/groups', { queue: 'idle', from: marked('pausedGroup') }),
      board.post('api/names', { text: marked('lock') }),
      board.get('api/locks?after=sk'),
      board.get(`api/decisions?name=${marked('releasedLock')}`),
      board.get(`api/decisions?name=idle%1F${marked('pausedGroup')}`),
    ])
    return responses.map(({ text }) => text.includes(':[{'))
  }
  expect(await matches({ redact: unchanged })).not.toContain(false)
  for (const options of [
    {},
    { redact: masking },
    { payloads: 'never', redact: unchanged } as const,
  ])
    expect(await matches(options)).not.toContain(true)
})
