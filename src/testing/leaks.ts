import { AssertionError } from 'node:assert'
import { checkOptions } from '../core/options.ts'
import { unlistedStatement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import { InvalidOptionError } from '../errors.ts'
import { errorOf } from '../jobs/inspect/records.ts'
import type { LeakOptions } from './api.ts'
import type { Leak, LeakType } from './reports.ts'
import type { TestClient } from './test-client.ts'

interface LeakRow extends Pick<Leak, 'type' | 'name'> {
  /** The id of a job, or the stream of a consumer. */
  readonly detail: string
  readonly error: string | null
}

const MESSAGES: Readonly<Record<LeakType, (row: LeakRow) => string>> = {
  pending: ({ name, detail }) => `job ${detail} ("${name}") is still pending`,
  running: ({ name, detail }) => `job ${detail} ("${name}") is still running`,
  dead: ({ name, detail }) => `job ${detail} ("${name}") is dead`,
  lock: ({ name }) => `lock "${name}" was not released`,
  consumer: ({ name, detail }) => `consumer "${name}" still reads stream "${detail}"`,
  worker: ({ name }) => `worker ${name} was not stopped`,
}

const leftBehind: Statement<Record<string, never>, LeakRow> = unlistedStatement(
  'left_behind',
  `
select state as type, kind as name, id as detail, last_error::text as error
from millrace.all_jobs where state in ('pending', 'running', 'dead')
union all
select 'lock', name, '', null from millrace.locks where holder is not null
union all
select 'consumer', consumer, stream, null from millrace.consumers where holder is not null
order by 1, 2, 3`,
)

const MAX_SHOWN = 20

export async function findLeaks(test: TestClient, options: LeakOptions = {}): Promise<Leak[]> {
  checkOptions('leaks()', options, ['ignore'])
  const { ignore = [] } = options
  if (!Array.isArray(ignore) || !ignore.every((type) => Object.hasOwn(MESSAGES, type))) {
    throw new InvalidOptionError(
      'ignore',
      ignore,
      `pass an array of: ${Object.keys(MESSAGES).join(', ')}.`,
    )
  }
  const rows = await test.context().executor.lane('read').run(leftBehind, {})
  const workers = [...test.workers].map(({ id }): LeakRow => ({
    type: 'worker',
    name: id,
    detail: '',
    error: null,
  }))
  return [...rows, ...workers].filter(({ type }) => !ignore.includes(type)).map(leakOf)
}

export async function assertNoLeaks(test: TestClient, options?: LeakOptions): Promise<void> {
  const leaks = await findLeaks(test, options)
  if (leaks.length === 0) return
  const lines = leaks.slice(0, MAX_SHOWN).map(({ message }) => message)
  if (leaks.length > MAX_SHOWN) lines.push(`and ${leaks.length - MAX_SHOWN} more`)
  throw new AssertionError({ message: ['the test has left behind:', ...lines].join('\n  ') })
}

function leakOf(row: LeakRow): Leak {
  const error = errorOf(row.error)
  const why = error === null ? '' : `; its last error: ${error.message}`
  return { type: row.type, name: row.name, message: MESSAGES[row.type](row) + why }
}
