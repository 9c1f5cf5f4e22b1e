// @module-tag slow
import { expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { runSql } from '../support/sql.ts'
import { freshNamespace } from './namespace.ts'

const NAME = 'a\nforged\t\u001B[2J\u009B'

const COMMANDS = [
  'jobs explain ID',
  'jobs show ID',
  'jobs list',
  'stats',
  'stats --attention',
  'doctor',
  'queues pause NAME',
  'queues pause NAME --group NAME',
  'queues list',
  'jobs explain ID',
  'queues resume NAME',
  'decisions',
  'kinds show NAME',
  'kinds forget NAME',
  'schedules pause NAME',
  'schedules run NAME',
  'schedules remove NAME',
  'locks release NAME',
  'outboxes skip NAME NAME',
  'notify NAME x',
  'jobs show NAME',
  'jobs explain NAME',
]

test('commands escape the control characters of names', async () => {
  const { args, url, schema } = await freshNamespace()
  const enqueued = await millrace(['enqueue', NAME, '--queue', NAME, '--json', ...args])
  const values: Record<string, string> = { NAME, ID: JSON.parse(enqueued.out).id }
  await runSql(url, `update ${schema}.ready set due_at = now() - interval '1 hour'`)
  for (const line of COMMANDS) {
    const { out, err } = await millrace([
      ...line.split(' ').map((word) => values[word] ?? word),
      ...args,
    ])
    expect.soft(`${line}: ${out}${err}`).toContain(String.raw`a\nforged\t\u001b[2J\u009b`)
    expect.soft(`${line}: ${out}${err}`).not.toMatch(/^forged|(?!\n)\p{Cc}/mu)
  }
})
