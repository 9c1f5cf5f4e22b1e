import { defineJob, defineStream, typed } from 'millrace'
import { expect, test, vi } from 'vitest'
import { ROUTES } from '../../src/dashboard/routes/routes.ts'
import { manualSetup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const PERSON = 'ada@example.org'
const letter = defineJob('letter', { input: typed<string>(), queue: 'mail' })
const people = defineStream('people', { data: typed<string>() })
const OPERATOR = { 'x-operator': 'yes' }
const access = ({ headers }: Request) => (headers.has('x-operator') ? 'operate' : 'view')

/** Each route gets those that it accepts. */
const PARAMETERS = Object.entries({ queue: 'mail', kind: 'letter', stream: 'people' })
const ONLY_PAYLOADS = new Set(['GET jobs/<id>/log', 'POST queues/groups'])

test("no route gives a viewer an operator's response", async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  const { id } = await mill.enqueue(letter, PERSON, { group: PERSON })
  await mill.schedule('daily', { every: '1d', kind: letter, input: PERSON, group: PERSON })
  await mill.queues.pause('mail', { group: `other-${PERSON}` })
  await mill.publish(people, PERSON)
  await mill.streams.read(people)
  const board = boardOf(mill, { access })
  const withPayloads: string[] = []

  for (const [key, { type, names }] of ROUTES) {
    const path = key.replace(/^\w+ /, 'api/').replace('<id>', id)
    const parameters = Object.fromEntries(PARAMETERS.filter(([name]) => names?.includes(name)))
    const send = (headers = {}) =>
      key.startsWith('GET')
        ? board.get(`${path}?${new URLSearchParams(parameters).toString()}`, headers)
        : board.post(path, parameters, headers)
    // A change is not cached, and would alter what the later routes show.
    const operator = type === 'change' ? undefined : await send(OPERATOR)
    clock.advance(1)
    const viewer = await send()
    const status = type === 'change' || ONLY_PAYLOADS.has(key) ? 403 : 200
    expect([key, viewer.status, viewer.text]).toEqual([
      key,
      status,
      expect.not.stringContaining(PERSON),
    ])
    if (operator === undefined) continue
    expect([key, operator.status]).toEqual([key, 200])
    if (operator.text.includes(PERSON)) withPayloads.push(key)
    if (type !== 'cached') continue
    // A new read would have a later timestamp.
    expect([key, (await send(OPERATOR)).text]).toEqual([key, operator.text])
  }
  expect(withPayloads).toEqual(
    expect.arrayContaining(['GET jobs/<id>', 'GET queues/next', 'GET decisions', 'GET schedules']),
  )
})

test('the roles share the statistics, and a change expires the responses of both', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(letter, PERSON)
  const board = boardOf(t.mill, { access })
  const stats = vi.spyOn(t.mill.jobs, 'stats')
  await board.get('api/overview', OPERATOR)
  await board.get('api/overview')
  expect(stats).toHaveBeenCalledTimes(1)

  expect((await board.get(`api/jobs/${id}`)).json).toMatchObject({ job: { state: 'pending' } })
  await board.post('api/jobs/cancel', { ids: [id] }, OPERATOR)
  expect((await board.get(`api/jobs/${id}`)).json).toMatchObject({ job: { state: 'cancelled' } })
})
