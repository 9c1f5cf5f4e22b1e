import { expect, test } from 'vitest'
import { defineJob, open, typed } from '../../src/index.ts'
import type { HookInput } from '../../src/index.ts'
import { millrace, moduleFolder } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { schemaOf, TEMPLATE } from '../support/migrated-template.ts'
import { until } from '../support/until.ts'

const schema = schemaOf(1)
const mail = defineJob('mail')

test('a staging worker rejects a copy of production until the copy is relabelled and its jobs are cancelled', async () => {
  await using database = await freshDatabase(TEMPLATE)
  const mill = await open(database.url, { schema, environment: 'production' })
  const { id } = await mill.enqueue(mail)
  await mill.schedule('nightly', { kind: mail, every: '1d' })
  await mill.close()
  const env = {
    DATABASE_URL: database.url,
    MILLRACE_SCHEMA: schema,
    MILLRACE_ENVIRONMENT: 'staging',
  }
  await using folder = await moduleFolder({
    'work.mjs': "import { defineHandlers } from 'millrace'\nexport const none = defineHandlers()",
  })

  const rejected = await millrace(['work', folder.path('work.mjs')], { env })
  expect(rejected).toMatchObject({ code: 1, out: '' })
  expect(rejected.err).toMatch(
    /^WRONG_ENVIRONMENT: .*millrace migrate label staging --schema t_1\n$/,
  )

  const result = await millrace(['migrate', 'label', 'staging', '--json'], { env })
  expect(result.code).toBe(1)
  expect(JSON.parse(result.out)).toEqual({
    environment: 'staging',
    labelled: false,
    jobs: 1,
    schedules: 1,
  })

  const done = await millrace(['migrate', 'label', 'staging', '--cancel-work'], { env })
  expect(done).toEqual({
    code: 0,
    out: 'the data now belongs to staging, no longer to production, 1 job cancelled, 1 schedule paused\n',
    err: '',
  })
  await using copy = await open(database.url, { schema, environment: 'staging' })
  expect(await copy.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  expect(await copy.schedules.list()).toMatchObject([{ name: 'nightly', paused: true }])
})

test(
  "relabelling cancels the jobs of an unlabelled copy on request, but never if the environment's name is invalid",
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase(TEMPLATE)
    await using copy = await open(database.url, { schema, logger: false })
    const { id } = await copy.enqueue(mail)
    const env = { DATABASE_URL: database.url, MILLRACE_SCHEMA: schema }

    const blank = await millrace(['migrate', 'label', '', '--cancel-work'], { env })
    expect(blank).toMatchObject({ code: 2, err: expect.stringMatching(/^INVALID_NAME: /) })
    const both = ['migrate', 'label', 'staging', '--cancel-work', '--keep-work']
    expect(await millrace(both, { env })).toMatchObject({ code: 2 })
    expect(await copy.jobs.get(id)).toMatchObject({ state: 'pending' })

    const label = ['migrate', 'label', 'staging', '--cancel-work', '--json']
    expect(JSON.parse((await millrace(label, { env })).out)).toMatchObject({ jobs: 1 })
    expect(await copy.jobs.get(id)).toMatchObject({ state: 'cancelled' })

    // Again: what is there now is staging's own.
    const own = await copy.enqueue(mail)
    expect(JSON.parse((await millrace(label, { env })).out)).toMatchObject({ jobs: 0 })
    expect(await copy.jobs.get(own.id)).toMatchObject({ state: 'pending' })
  },
)

test('--cancel-work fires no hook, not even that of a child', { tags: ['slow'] }, async () => {
  await using database = await freshDatabase(TEMPLATE)
  await using copy = await open(database.url, { schema, logger: false })
  const refund = defineJob('refund', { input: typed<HookInput>() })
  const order = defineJob('order', { whenCancelled: refund })
  const { id } = await copy.enqueue(order)
  // With this many jobs the child is not in the chunk of its parent.
  await copy.enqueueMany(
    mail,
    Array.from({ length: 500 }, () => undefined),
  )
  const worker = copy
    .worker()
    .handle(order, (_input, run) => run.call(order, undefined, { delay: '1h' }))
  await worker.start()
  await until(async () => (await copy.jobs.list({ parent: id }).page()).items.length)
  await worker.stop()

  const env = { DATABASE_URL: database.url, MILLRACE_SCHEMA: schema }
  expect((await millrace(['migrate', 'label', 'staging', '--cancel-work'], { env })).out).toContain(
    '502 jobs cancelled',
  )
  expect((await copy.jobs.list({ kind: 'refund' }).page()).items).toEqual([])
})
