import { expect, test } from 'vitest'
import type { Run } from 'millrace'
import { untilBlocked } from '../support/blocked.ts'
import { setup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { outputOf, report, start } from './reports.ts'

test.each<[string, (run: Run) => unknown]>([
  ['job', (run) => run.emit('own')],
  ['step', (run) => run.step('a', () => run.emit('own'))],
  ['transaction', (run) => run.transaction(async () => run.emit('own'))],
])(
  'a %s is recorded after its chunks, and they wait for a writer that commits late',
  async (_name, emit) => {
    await using t = await setup()
    const other = await t.session()
    const id = await start(t.mill, async (run) => {
      await other.query('begin')
      await other.query(
        `insert into outputs values ($1, 1, 0, false, false, 'child', 1, 'w', '[["data","s",null,0,["other"]]]')`,
        [run.id],
      )
      await emit(run)
    })
    const output = outputOf(t.mill, id)
    await untilBlocked(t.sql)
    expect((await t.sql.query('select from finished union all select from steps')).rowCount).toBe(0)
    await other.query('commit')
    expect(await output).toEqual(['other', 'own'])
  },
)

test('lost responses neither double nor lose a chunk', async () => {
  await using t = await setup()
  await using proxy = await proxyTo(t.url)
  await using proxied = await setup({ schema: t.schema, database: proxy.url })
  const id = await start(proxied.mill, async (run) => {
    const dropped = proxy.dropResponse('first chunk')
    run.emit('first chunk')
    await dropped
    run.emit('second')
  })
  expect(await t.mill.jobs.wait(id)).toMatchObject({ run: 1 })
  const [, output] = await Promise.all([
    proxy.dropResponse('read_outputs'),
    outputOf(proxied.mill, id),
  ])
  expect(output).toEqual(['first chunk', 'second'])
})

test('a rejected chunk holds back only its own job', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await t.sql.query(`alter table outputs add constraint picky check (content not like '%[0]%')`)
  const rejected = await t.mill.enqueue(report, undefined, { priority: 0 })
  const accepted = await t.mill.enqueue(report, undefined, { priority: 1 })
  await start(t.mill, (run) => run.emit(run.priority))
  expect(await outputOf(t.mill, accepted.id)).toEqual([1])
  expect(await t.mill.jobs.get(rejected.id)).toMatchObject({ state: 'running' })
  await t.sql.query('alter table outputs drop constraint picky')
  expect(await outputOf(t.mill, rejected.id)).toEqual([0])
})

test('jobs share their writes, and readers their reads', { tags: ['slow'] }, async () => {
  await using t = await setup()
  using sent = watchStatements(t.schema)
  const jobs = await t.mill.enqueueMany(report, Array.from({ length: 50 }))
  await t.mill
    .worker({ concurrency: 50 })
    .handle(report, (_input, run) => [1, 2, 3].forEach(run.emit))
    .start()
  await until(async () => (await t.mill.jobs.count({ state: 'completed' })).value === 50)
  expect(await Promise.all(jobs.map(({ id }) => outputOf(t.mill, id)))).toEqual(
    jobs.map(() => [1, 2, 3]),
  )
  expect(sent.count('append_outputs')).toBeLessThan(10)
  expect(sent.count('read_outputs')).toBe(1)
  expect((await t.sql.query('select from outputs')).rowCount).toBe(50)
})
