// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, open, typed } from 'millrace'
import { millrace, millraceProcess, moduleFolder } from '../support/command-line.ts'
import { freshNamespace } from './namespace.ts'

const input = typed<string>()
const once = defineJob('order', { input, retry: { failures: 1, crashes: 1 } })

test('jobs apply-options applies the published kind, and is audited', async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema, logger: false })
  const run = (...flags: string[]) =>
    millrace(['jobs', 'apply-options', 'order', ...flags, ...args])
  await mill.enqueue(once, 'acme')
  expect((await run()).err).toContain('has not been published')
  await mill
    .worker()
    .handle(defineJob('order', { input, queue: 'shop' }), () => {})
    .run({ until: 'idle' })

  expect(await run('--dry-run')).toMatchObject({ code: 0, out: 'would update 1 of 1 (queue: 1)\n' })
  expect(await run('--dry-run', '--queue', 'other')).toMatchObject({ out: 'would update 0 of 0\n' })
  expect(await run('--by', 'ada')).toEqual({
    code: 0,
    out: 'updated 1 of 1 (queue: 1)\n',
    err: '1 kept at most once. To allow retries, add --force.\n',
  })
  expect((await millrace(['decisions', '--jobs', ...args])).out).toContain('ada')
  expect(JSON.parse((await run('--force', '--json')).out)).toMatchObject({ changes: { retry: 1 } })
})

test('--module computes options, and a skipped job makes the exit code 1', async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema })
  await using folder = await moduleFolder({
    'kinds.mjs': `
      import { defineJob, typed } from 'millrace'
      export const order = defineJob('order', { input: typed(), group: (tenant) => tenant })
      setInterval(() => {}, 1000)`,
  })
  const good = await mill.enqueue(once, 'acme')
  const bad = await mill.enqueue(once, '')

  const result = await millraceProcess([
    'jobs',
    'apply-options',
    'order',
    '--module',
    folder.path('kinds.mjs'),
    ...args,
  ])

  expect(result).toMatchObject({
    code: 1,
    out: 'updated 1 of 2 (group: 1)\n',
    err: expect.stringContaining(bad.id),
  })
  expect(await mill.jobs.get(good.id)).toMatchObject({ group: 'acme' })
})

test.for(['', '() =>'])('--module accepts the module of a worker: %s handlers', async (prefix) => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema })
  await using folder = await moduleFolder({
    'worker.mjs': `
      import { defineHandlers, defineJob, typed } from 'millrace'
      const order = defineJob('order', { input: typed(), group: (tenant) => tenant })
      export const handlers = ${prefix} defineHandlers().handle(order, () => {})`,
  })
  const run = (kind: string) =>
    millraceProcess(['jobs', 'apply-options', kind, '--module', folder.path('worker.mjs'), ...args])
  await mill.enqueue(once, 'acme')
  expect(await run('order')).toMatchObject({ code: 0, out: 'updated 1 of 1 (group: 1)\n' })
  expect((await run('other')).err).toContain('one of: order')
})

test('--schedules updates schedules, and the command warns without it', async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema, logger: false })
  const command = ['jobs', 'apply-options', 'order', ...args]
  await mill.schedule('a', { every: '24h', kind: once, input: 'acme' })
  await mill
    .worker()
    .handle(defineJob('order', { input, queue: 'shop' }), () => {})
    .run({ until: 'idle' })

  expect(await millraceProcess(command)).toMatchObject({
    code: 0,
    err: expect.stringContaining('--schedules'),
  })
  await mill.queues.pause('default')
  expect(await millrace([...command, '--schedules'])).toMatchObject({ code: 1 })
  await mill.queues.resume('default')
  expect(await millrace([...command, '--schedules', '--by', 'ada'])).toEqual({
    code: 0,
    out: 'updated 0 of 0\nschedules: updated 1 of 1 (queue: 1)\n',
    err: 'schedules: 1 kept at most once. To allow retries, add --force.\n',
  })
  expect((await millrace(['decisions', '--jobs', ...args])).out).toContain('ada')
})
