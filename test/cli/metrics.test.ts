import { expect, test } from 'vitest'
import { defineJob, open } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { freshNamespace } from './namespace.ts'

test('metrics prints the text for Prometheus once', { tags: ['slow'] }, async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema })
  await mill.enqueue(defineJob('visit'))
  const { code, out, err } = await millrace(['metrics', ...args])
  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out).toContain('\nmillrace_jobs{queue="default",kind="visit",state="due"} 1\n')
  const json = await millrace(['metrics', '--json', ...args])
  expect(JSON.parse(json.out)).toEqual({ text: expect.stringContaining('millrace_workers 0') })
  expect(await millrace(['metrics', '--port', 'x', ...args])).toMatchObject({ code: 2 })
})

test(
  'metrics escapes control characters, in a way that Prometheus can parse',
  { tags: ['slow'] },
  async () => {
    const { url, schema, args } = await freshNamespace()
    await using mill = await open(url, { schema })
    await mill.enqueue(defineJob('visit', { queue: '\u001B[31m' }))
    const { out } = await millrace(['metrics', ...args])
    expect(out).toContain(String.raw`millrace_queue_paused{queue="\\u001b[31m"} 0`)
    expect(out).not.toContain('\u001B')
  },
)

test.each(['metrics', 'dashboard'])('%s rejects a port above 65535', async (command) => {
  const { args } = await freshNamespace()

  expect(await millrace([command, '--port', '99999', ...args])).toMatchObject({
    code: 2,
    err: expect.stringContaining('from 0 to 65535'),
  })
})
