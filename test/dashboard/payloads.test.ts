// @module-tag slow
import { defineHandlers, defineJob, defineStream, typed } from 'millrace'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { boardOf, openBoard } from './board.ts'
import type { TestBoard } from './board.ts'

const PERSON = 'ada@example.org'
const letter = defineJob('letter', {
  input: typed<{ to: string }>(),
  carry: { to: PERSON },
  result: typed<{ to: string }>(),
  dedup: ({ to }) => to,
})
const people = defineStream('people', { data: typed<{ name: string }>() })

let open: TestBoard
let id = ''

beforeAll(async () => {
  open = await openBoard()
  const { mill } = open
  ;({ id } = await mill.enqueue(letter, { to: PERSON }))
  const handlers = defineHandlers().handle(letter, (input, run) => {
    run.note(`sent to ${PERSON}`)
    return input
  })
  const worker = mill.worker().use(handlers)
  await worker.start()
  await mill.jobs.wait(id)
  await worker.stop()
  await mill.publish(people, { name: PERSON })
  await mill.streams.read(people)
})
afterAll(() => open[Symbol.asyncDispose]())

const ROUTES = () => [
  'api/overview',
  'api/jobs',
  `api/jobs/${id}`,
  `api/jobs/${id}?full=true`,
  `api/jobs/${id}/journal`,
  'api/queues',
  'api/workers',
  'api/streams',
  'api/streams/events?stream=people',
  'api/outboxes',
]

test.each<
  readonly [payloads: 'view' | 'operate' | 'never', level: 'view' | 'operate', sees: boolean]
>([
  ['view', 'view', true],
  ['view', 'operate', true],
  ['operate', 'view', false],
  ['operate', 'operate', true],
  ['never', 'operate', false],
])('with payloads: %s those who may %s see them: %s', async (payloads, level, sees) => {
  const board = boardOf(open.mill, { payloads, access: () => level })
  const responses = await Promise.all(ROUTES().map((route) => board.get(route)))
  expect(responses.map(({ status }) => status)).toEqual(responses.map(() => 200))
  expect(responses.some(({ text }) => text.includes(PERSON))).toBe(sees)
  expect((await board.get('api/session')).json).toMatchObject({ seesPayloads: sees })
  const search = await board.post('api/jobs/query', { text: PERSON })
  expect(search.status).toBe(sees ? 200 : 403)
})

test('redact changes what leaves the server, and leaves the rest as it is stored', async () => {
  const calls = new Set<string>()
  const board = boardOf(open.mill, {
    redact(value, { kind, part }) {
      calls.add(`${kind} ${part}`)
      return part === 'result' ? { to: 'someone' } : value
    },
  })
  const { json } = await board.get(`api/jobs/${id}`)
  expect(json).toMatchObject({
    job: { result: { text: '{"to":"someone"}' }, input: { text: JSON.stringify({ to: PERSON }) } },
  })
  expect([...calls]).toEqual(expect.arrayContaining(['letter input', 'letter result']))
})
