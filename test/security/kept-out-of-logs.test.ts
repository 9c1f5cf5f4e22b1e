import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { DatabaseError } from '../../src/errors.ts'
import { defineJob, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { orders } from '../support/streams.ts'

const SECRET = 'geheim-4711'
const CHANNELS = [
  'tracing:millrace:statement:start',
  'tracing:millrace:statement:end',
  'tracing:millrace:statement:asyncStart',
  'tracing:millrace:statement:asyncEnd',
  'tracing:millrace:statement:error',
  'tracing:millrace:run:start',
  'tracing:millrace:run:asyncEnd',
  'tracing:millrace:run:error',
  'millrace:notice',
  'millrace:job',
]

/** Everything that is logged or published while `work` runs, as a logger that prints all of it shows it. */
async function loggedDuring(work: (mill: Mill) => Promise<void>): Promise<string> {
  const lines: string[] = []
  const write = (message: unknown): void => void lines.push(shown(message))
  const log = (...message: readonly unknown[]): void => write(message)
  const logger = { error: log, warn: log, info: log, debug: log }
  for (const each of CHANNELS) subscribe(each, write)
  try {
    await using t = await setup({ logger })
    // Every write fails, and PostgreSQL's error detail contains the row.
    for (const table of ['jobs', 'event_inbox']) {
      await t.sql.query(`alter table ${table} add constraint none check (false) not valid`)
    }
    await work(t.mill)
  } finally {
    for (const each of CHANNELS) unsubscribe(each, write)
  }
  return lines.join('\n')
}

// `result` is what the traced function returned. Loggers do not print the rows of a statement.
function shown(message: unknown): string {
  const copy = typeof message === 'object' && message !== null ? { ...message } : message
  if (typeof copy === 'object' && copy !== null) Reflect.deleteProperty(copy, 'result')
  return inspect(copy, { depth: 20, maxStringLength: null })
}

const mail = defineJob('mail', { input: typed<{ card: string }>() })
const keyed = defineJob('keyed', { input: typed<{ card: string }>(), dedup: 'one' })

test('a failing enqueue and a failing publish are logged without their payload', async () => {
  const errors: unknown[] = []
  const logged = await loggedDuring(async (mill) => {
    const attempts = [
      () => mill.enqueue(mail, { card: SECRET }),
      () => mill.enqueueMany(mail, [{ card: SECRET }, { card: SECRET }]),
      () => mill.enqueue(keyed, { card: SECRET }),
      () => mill.publish(orders, { n: Number.MAX_SAFE_INTEGER }),
    ]
    for (const attempt of attempts) await attempt().catch((error: unknown) => errors.push(error))
  })
  expect(errors).toHaveLength(4)
  for (const error of errors) expect(error).toBeInstanceOf(DatabaseError)
  expect(logged).toContain('23514')
  expect(logged).not.toContain(SECRET)
  expect(inspect(errors, { depth: 20 })).not.toContain(SECRET)
  expect(inspect(errors, { depth: 20 })).not.toContain(String(Number.MAX_SAFE_INTEGER))
  expect(JSON.stringify(errors)).not.toContain(SECRET)
  // The cause of the error does contain the row, else this test could not fail.
  const [error] = errors
  const cause = error instanceof Error ? error.cause : undefined
  expect(Reflect.get(Object(cause), 'detail')).toContain(SECRET)
})

test('the error about a payload that cannot be sent does not quote it', async () => {
  await using t = await setup()
  const rejected = t.mill.notify('news', `${SECRET}\0`)
  const error: unknown = await rejected.catch((thrown: unknown) => thrown)
  expect(inspect(error, { depth: 20 })).not.toContain(SECRET)
  expect(error).toMatchObject({ code: 'INVALID_OPTION', option: 'payload' })
})
