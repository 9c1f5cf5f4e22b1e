import { expect, test } from 'vitest'
import { defineJob, open } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { freshNamespace } from './namespace.ts'

const visit = defineJob('visit', { queue: 'mail' })

async function setup() {
  const { url, schema, args: namespaceArgs } = await freshNamespace()
  const run = (args: readonly string[]) => millrace([...args, ...namespaceArgs])
  return { run, url, schema }
}

test(
  'queues pause and resume report the new state, and list shows it',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    expect(await run(['queues', 'list'])).toEqual({ code: 0, out: 'no queues\n', err: '' })
    await using mill = await open(url, { schema })
    await mill.enqueue(visit)

    expect(await run(['queues', 'pause', 'mail', '--by', 'ada', '--why', 'no bounces'])).toEqual({
      code: 0,
      out: 'mail paused\n',
      err: '',
    })
    const { out } = await run(['queues', 'list'])
    expect(out).toMatch(
      /^queue +state +paused since +by +why +defaults\nmail +paused +\d{4}-.* +ada +no bounces +-\n/,
    )
    const json = await run(['queues', 'list', '--json'])
    expect(JSON.parse(json.out)).toEqual({
      queue: 'mail',
      paused: true,
      pausedSince: expect.any(String),
      pausedBy: 'ada',
      pausedWhy: 'no bounces',
      defaults: null,
    })
    expect((await run(['queues', 'resume', 'mail'])).out).toBe('mail open\n')
    const resumed = await run(['queues', 'resume', 'mail', '--json'])
    expect(JSON.parse(resumed.out)).toMatchObject({ queue: 'mail', paused: false })
  },
)

test(
  'queues set sets and removes the default options for jobs of a queue',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    const args = ['queues', 'set', 'mail', '--priority', 'low', '--failures', '3', '--lease', '5m']
    const { code, out } = await run([...args, '--json'])
    expect(code).toBe(0)
    expect(JSON.parse(out)).toEqual({
      queue: 'mail',
      defaults: { priority: 'low', retry: { failures: 3 }, lease: 300_000 },
    })
    await using mill = await open(url, { schema })
    const { id } = await mill.enqueue(visit)
    expect(await mill.jobs.get(id)).toMatchObject({ priority: 8, failureLimit: 3 })
    expect((await run(['queues', 'set', 'mail'])).out).toBe('mail no defaults\n')
  },
)

test('an invalid value exits with code 2 before a database is opened', async () => {
  const { run } = await setup()
  const bad = await run(['queues', 'set', 'mail', '--priority', '10'])
  expect(bad).toMatchObject({ code: 2, err: expect.stringContaining('--priority') })
  expect((await run(['queues', 'pause', ' '])).code).toBe(2)
  expect((await run(['queues', 'set', 'mail', '--failures', '0'])).code).toBe(2)
})
