import { expect, test } from 'vitest'
import { defineJob, typed } from 'millrace'
import { decodePolicy } from '../../src/jobs/define/policy.ts'
import { pruneAt } from '../../src/jobs/retention-statements.ts'
import { keepFields } from '../../src/worker/settle/outcome.ts'
import { setup } from '../support/mill.ts'

const DAY = 86_400_000
const hook = defineJob('hook', { input: typed<unknown>(), keep: { cancelled: '1d', dead: '1d' } })
const kind = defineJob('kept', { whenDead: hook })

test.each([
  ['cancelled', undefined, 7 * DAY],
  ['dead', undefined, 30 * DAY],
  ['cancelled', 0, 60_000],
  ['dead', 60_001, 60_001],
  ['cancelled', '3650d', 3_650 * DAY],
  ['dead', 'forever', null],
] as const)(
  'workers, statements and SQL functions agree on keep.%s: %s',
  async (state, keep, expected) => {
    await using t = await setup()
    await t.mill.enqueue(kind, undefined, { keep: { [state]: keep } })
    const ofStatements = pruneAt('job.id', state)
      .replace('$now', "'epoch'")
      .replace('millrace.', '')
    const { rows } = await t.sql.query(
      `select options::text, ${ofStatements} as of_statements, prune_time(id, $1, 'epoch') as of_functions from jobs job`,
      [state],
    )
    const at = expected === null ? null : new Date(expected)
    expect(rows).toMatchObject([{ of_statements: at, of_functions: at }])
    expect(keepFields(decodePolicy(rows[0].options).keep[state]).keep_ms ?? null).toBe(expected)
  },
)
