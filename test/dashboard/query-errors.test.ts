import { defineJob, errorKey, GiveUp, typed } from 'millrace'
import { hideSecrets } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { hideQueryValues } from '../../src/core/query-errors.ts'
import { setup } from '../support/mill.ts'
import { drizzleError, DUPLICATE, mikroOrmError, prismaError } from '../support/query-errors.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const save = defineJob('save', { retry: { failures: 1 }, steps: { retry: { failures: 1 } } })
const parent = defineJob('parent')

const keyError = (values: readonly string[]) =>
  mikroOrmError(`Key (email)=(${values.join()}) already exists.`)
const rowError = (values: readonly string[]) =>
  mikroOrmError(`Failing row contains (${values.join()}).`)

test.each([
  ['Drizzle', drizzleError],
  ['MikroORM', keyError],
  ['Prisma', prismaError],
])('an operator reads an error of %s without its values', async (_name, errorOf) => {
  await using t = await setup()
  const board = boardOf(t.mill)
  const unredacted = boardOf(t.mill, { redact: (value) => value })
  const retried = defineJob('retried', { retry: { backoff: { type: 'fixed', base: '1h' } } })
  const fail = () => Promise.reject(errorOf(['PRIVATE']))
  const { id } = await t.mill.enqueue(parent)
  const waiting = await t.mill.enqueue(retried)
  let child = ''
  await t.mill
    .worker()
    .handle(retried, fail)
    .handle(parent, (_input, run) => run.call(save, undefined, { name: 'save' }))
    .handle(save, (_input, run) => {
      child = run.id
      return run.step('save', fail)
    })
    .start()
  await t.mill.jobs.wait(id)
  await until(async () => (await t.mill.jobs.get(waiting.id))?.failures === 1)
  const ofChild = ['', '/journal', '/steps', '/timeline'].map((part) => `/${child}${part}`)
  for (const path of [
    '',
    '?state=dead',
    `/${waiting.id}`,
    `/${id}`,
    `/${id}/children`,
    ...ofChild,
  ]) {
    expect((await unredacted.get(`api/jobs${path}`)).text, `api/jobs${path}`).toContain('PRIVATE')
    const { text } = await board.get(`api/jobs${path}`)
    expect(text, `api/jobs${path}`).not.toContain('PRIVATE')
    expect(text, `api/jobs${path}`).toMatch(/insert into|is missing|duplicate key/)
  }
})

test.each([drizzleError, keyError, rowError])(
  'a redact function that calls hideSecrets keeps the frames and causes after a query (%#)',
  async (errorOf) => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(save)
    const [handle] = await t.mill.claim({ kinds: [save] })
    await handle?.fail(Object.assign(errorOf(['PRIVATE']), { cause: new Error(DUPLICATE) }))
    const board = boardOf(t.mill, {
      redact: (value) =>
        hideSecrets(typeof value === 'string' ? value.replaceAll('users_email', 'OWN') : value),
    })
    const { text } = await board.get(`api/jobs/${id}/journal`)
    expect(text).toContain('query-errors.test.ts')
    expect(text).toMatch(/Caused by: [^"]*\\"OWN_key/)
    expect(text).not.toMatch(/PRIVATE|users_email/)
  },
)

test.each([drizzleError, keyError])(
  'values in the first line are hidden in groups, and a filter does not confirm them (%#)',
  async (errorOf) => {
    const oneLineError = (value: string) => new Error(errorOf([value]).message.replace('\n', ' '))
    await using t = await setup()
    const board = boardOf(t.mill)
    const unredacted = boardOf(t.mill, { redact: (value) => value })
    const { id } = await t.mill.enqueue(save)
    const [handle] = await t.mill.claim({ kinds: [save] })
    await handle?.fail(oneLineError('PRIVATE'))
    for (const route of ['api/failures', 'api/failures?byCause=true', 'api/overview']) {
      expect((await unredacted.get(route)).text).toContain('PRIVATE')
      expect((await board.get(route)).text).not.toContain('PRIVATE')
    }
    const search = async (value: string, from = board) =>
      (await from.post('api/jobs/query', { state: 'dead', error: errorKey(oneLineError(value)) }))
        .json
    expect(await search('PRIVATE', unredacted)).toMatchObject({ items: [{ id }] })
    expect(await search('PRIVATE')).toMatchObject({ items: [] })
    const error = errorKey({
      name: 'Error',
      message: hideQueryValues(oneLineError('PRIVATE').message),
    })
    expect((await board.post('api/jobs/query', { state: 'dead', error })).json).toMatchObject({
      items: [{ id }],
    })
  },
)

test('deadFirst lists dead children before the newest ones', async () => {
  await using t = await setup()
  const item = defineJob('item', { input: typed<number>() })
  const { id } = await t.mill.enqueue(parent)
  await t.mill
    .worker()
    .handle(parent, (_input, run) =>
      run.callMany(item, [...Array(12).keys()], { name: 'items', settled: true }),
    )
    .handle(item, (index) => {
      if (index === 0 || index === 11) throw new GiveUp('bad')
    })
    .start()
  await t.mill.jobs.wait(id)
  const board = boardOf(t.mill)
  const dead = { state: 'dead' }
  const completed = Array.from({ length: 9 }, () => ({ state: 'completed' }))
  const route = `api/jobs/${id}/children`
  expect((await board.get(route)).json).toMatchObject({ items: [...completed, dead] })
  expect((await board.get(`${route}?deadFirst=true`)).json).toMatchObject({
    items: [dead, dead, ...completed.slice(1)],
  })
})
