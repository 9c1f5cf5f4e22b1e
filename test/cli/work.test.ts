import { afterAll, beforeAll, expect, test } from 'vitest'
import { millrace, millraceProcess, moduleFolder, startMillrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'

let database: FreshDatabase

beforeAll(async () => {
  database = await freshDatabase(DEFAULT_TEMPLATE)
})

afterAll(() => database.drop())

const run = (args: readonly string[]) => millrace([...args, '-d', database.url])

test(
  'work runs the handlers of a module until SIGTERM, then drains and exits 0',
  { tags: ['slow'] },
  async () => {
    await using folder = await moduleFolder({
      'handlers.mjs': `
      import { defineHandlers, defineJob, typed } from 'millrace'
      const flaky = defineJob('flaky', { input: typed(), result: typed(), retry: { failures: 3, backoff: { type: 'fixed', base: '10ms' } } })
      export const handlers = defineHandlers().handle(flaky, (input, run) => {
        if (run.number === 1) throw new Error('the first run fails')
        run.note('the second does not')
        return { twice: input.n * 2 }
      })
      export const options = { concurrency: 2 }
    `,
    })
    const { out } = await run(['enqueue', 'flaky', '{"n":21}'])
    const [id = ''] = out.split(' ')

    const worker = startMillrace([
      'work',
      '--queue',
      'mail=5',
      '--queue',
      'default',
      folder.path('handlers.mjs'),
      '-d',
      database.url,
    ])
    const ended = new Promise((resolve) => worker.on('close', resolve))
    const job = await until(async () => {
      const shown = await run(['jobs', 'show', id, '--json'])
      const found = JSON.parse(shown.out)
      return found.state === 'completed' ? found : undefined
    })
    worker.kill('SIGTERM')

    expect(await ended).toBe(0)
    expect(job).toMatchObject({ run: 2, failures: 1, result: { twice: 42 } })
    const journal = await run(['jobs', 'journal', id])
    expect(journal.out).toMatch(/1 +retried .*the first run fails/)
    expect(journal.out).toMatch(/2 +completed .*the second does not/)
    const entries = await run(['jobs', 'journal', id, '--json'])
    expect(
      entries.out
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line).outcome),
    ).toEqual(['retried', 'completed'])
    const shown = await run(['jobs', 'show', id])
    expect(shown.out).toMatch(/^state +completed$/m)
    expect(shown.out).toMatch(/^result +\{"twice":42\}$/m)
  },
)

test('work --once runs the due jobs and exits 0, although the module has a timer', async () => {
  await using folder = await moduleFolder({
    'handlers.mjs': `
      import { defineHandlers, defineJob } from 'millrace'
      setInterval(() => {}, 1000)
      export const handlers = defineHandlers().handle(defineJob('once'), () => {})
    `,
  })
  const [id = ''] = (await run(['enqueue', 'once'])).out.split(' ')
  const worker = startMillrace(['work', '--once', folder.path('handlers.mjs'), '-d', database.url])
  expect(await new Promise((resolve) => worker.on('close', resolve))).toBe(0)
  expect((await run(['jobs', 'show', id])).out).toMatch(/^state +completed$/m)
})

for (const row of [
  { flags: ['--abort', 'at-stop'], says: 'aborts its jobs', state: 'pending' },
  { flags: [], says: 'lets its jobs finish', state: 'completed' },
]) {
  test(
    `with ${JSON.stringify(row.flags)}, work says that it ${row.says} at a signal, and does so`,
    slowUnless(row.flags.length === 0),
    async () => {
      const kind = `deploy-${row.state}`
      await using folder = await moduleFolder({
        'handlers.mjs': `
      import { once } from 'node:events'
      import { defineHandlers, defineJob } from 'millrace'
      export const handlers = defineHandlers().handle(defineJob('${kind}'), async (_input, run) => {
        const signalled = once(process, 'SIGTERM')
        process.kill(process.pid, 'SIGTERM')
        await signalled
        run.signal.throwIfAborted()
      })
    `,
      })
      const [id = ''] = (await run(['enqueue', kind])).out.split(' ')
      const path = folder.path('handlers.mjs')
      const worker = startMillrace(['work', path, ...row.flags, '-d', database.url])
      let err = ''
      worker.stderr.on('data', (chunk: Buffer) => (err += chunk.toString()))
      expect(await new Promise((resolve) => worker.on('close', resolve))).toBe(0)
      expect(err).toContain(`Ctrl-C ${row.says}`)
      expect(JSON.parse((await run(['jobs', 'show', id, '--json'])).out).state).toBe(row.state)
    },
  )
}

test('a module may export a function that receives the client', { tags: ['slow'] }, async () => {
  await using folder = await moduleFolder({
    'handlers.mjs': `
      import { defineHandlers, defineJob, typed } from 'millrace'
      export default async (mill) => {
        const [first, second] = ['chain-first', 'chain-second'].map((name) => defineJob(name, { input: typed() }))
        return defineHandlers()
          .handle(first, async () => void (await mill.enqueue(second, 1)))
          .handle(second, () => undefined)
      }
    `,
  })
  await run(['enqueue', 'chain-first', '1'])

  const worker = startMillrace(['work', folder.path('handlers.mjs'), '-d', database.url])
  const ended = new Promise((resolve) => worker.on('close', resolve))
  const args = ['jobs', 'list', '--kind', 'chain-second', '--state', 'completed']
  await until(async () => (await run(args)).out.includes('chain-second'))
  worker.kill('SIGINT')

  expect(await ended).toBe(0)
})

test.each([
  ['export const nothing = 1', 'it exports no handlers'],
  ['export const a = () => 1; export const b = () => 2', 'it exports no handlers'],
  ['export const handlers = () => 1', 'its function returns no handlers'],
  [
    "import { defineHandlers } from 'millrace'; export const a = defineHandlers(); export const options = 1",
    '"options" is not an object',
  ],
])(
  'a module without handlers is rejected, and the error shows the lines to write: %s',
  { tags: ['slow'] },
  async (source, why) => {
    await using folder = await moduleFolder({ 'handlers.mjs': source })

    const { code, err } = await run(['work', folder.path('handlers.mjs')])

    expect(code).toBe(2)
    expect(err).toContain(why)
    expect(err).toContain(
      'export const mail = defineHandlers().handle(welcome, async (input, run) => { … })',
    )
  },
)

test('a missing module and a module that throws are reported', { tags: ['slow'] }, async () => {
  await using folder = await moduleFolder({
    'throws.mjs': "throw new Error('no mail server')",
    'lacks.mjs': "import './not-here.mjs'",
  })

  const absent = await run(['work', folder.path('absent.mjs')])
  const throwing = await run(['work', folder.path('throws.mjs')])
  const lacking = await run(['work', folder.path('lacks.mjs')])

  expect(absent).toMatchObject({ code: 2, err: expect.stringContaining('no such file') })
  expect(throwing).toMatchObject({ code: 4, err: expect.stringContaining('no mail server') })
  expect(lacking).toMatchObject({ code: 4, err: expect.stringContaining('not-here.mjs') })
})

test(
  'for TypeScript that Node cannot run, the error says what to do',
  { tags: ['slow'] },
  async () => {
    await using folder = await moduleFolder({ 'handlers.mts': 'export enum Size { Small }' })

    expect(await run(['work', folder.path('handlers.mts')])).toMatchObject({
      code: 2,
      err: expect.stringMatching(/enum.*--import tsx/s),
    })
  },
)

test(
  'an unhandled rejection ends the command with its error, and its running jobs are named and released',
  { tags: ['slow'] },
  async () => {
    await using folder = await moduleFolder({
      'handlers.mjs': `
      import { defineHandlers, defineJob, typed } from 'millrace'
      const forgetful = defineJob('forgetful', { input: typed() })
      export const handlers = defineHandlers().handle(forgetful, () => {
        void Promise.reject(new Error('nobody waits for this'))
        return new Promise(() => undefined)
      })
    `,
    })
    const [id = ''] = (await run(['enqueue', 'forgetful', '1'])).out.split(' ')
    const { code, err } = await millraceProcess([
      'work',
      folder.path('handlers.mjs'),
      '-d',
      database.url,
    ])
    expect(code).toBe(1)
    expect(err).toContain(`forgetful ${id} (run 1)`)
    expect(err).toMatch(/Error: nobody waits for this\n +at .*handlers\.mjs/)
    const shown = JSON.parse((await run(['jobs', 'show', id, '--json'])).out)
    expect(shown).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  },
)

test('work runs a handler of batches', { tags: ['slow'] }, async () => {
  await using folder = await moduleFolder({
    'batches.mjs': `
      import { defineHandlers, defineJob, typed } from 'millrace'
      const index = defineJob('index', { input: typed(), result: typed() })
      export const handlers = defineHandlers().handleMany(index, (jobs) => jobs.map(() => jobs.length), { size: 2, within: '1m' })
    `,
  })
  const worker = startMillrace(['work', folder.path('batches.mjs'), '-d', database.url])
  const ended = new Promise((resolve) => worker.on('close', resolve))
  try {
    await run(['enqueue', 'index', '1', '--group', 'acme'])
    const [id = ''] = (await run(['enqueue', 'index', '2', '--group', 'bolt'])).out.split(' ')
    const { out } = await run(['jobs', 'wait', id, '--timeout', '20s', '--json'])
    expect(JSON.parse(out)).toMatchObject({ state: 'completed', result: 2 })
  } finally {
    worker.kill('SIGTERM')
  }
  expect(await ended).toBe(0)
})
