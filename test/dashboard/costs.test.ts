import { defineJob, typed } from 'millrace'
import { expect, test, vi } from 'vitest'
import { findQueryValues } from '../../src/core/query-errors.ts'
import { createJobSearch } from '../../src/dashboard/search/job-search.ts'
import { hideSecrets } from '../../src/dashboard/secrets/hide-secrets.ts'
import { createRedaction } from '../../src/dashboard/secrets/redaction.ts'
import { manualSetup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { boardOf, openBoard } from './board.ts'

const order = defineJob('order', { queue: 'orders', input: typed<object>() })

test('the routes that need only names do not wait for the findings', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(order, {})
  using statements = watchStatements(t.schema)
  const board = boardOf(t.mill)
  expect((await board.get('api/kinds')).json).toMatchObject({ kinds: ['order'] })
  expect((await board.post('api/names', { text: 'orders' })).json).toEqual({
    names: [{ type: 'queue', name: 'orders' }],
  })
  expect((await board.post('api/queues/pause-all', {})).json).toMatchObject({ queues: ['orders'] })
  expect([statements.count('job_stats') > 0, statements.count('due_jobs')]).toEqual([true, 0])
})

async function redactedItems(length: number): Promise<number> {
  await using board = await openBoard()
  const items = Array.from({ length }, () => ({ title: 'Blue shirt' }))
  await board.mill.enqueue(order, { token: 'secret', items })
  using replaceAll = vi.spyOn(String.prototype, 'replaceAll')
  const { json } = await board.get('api/jobs')
  const count = replaceAll.mock.contexts.filter((text) => text === 'Blue shirt').length
  const preview = `${JSON.stringify({ token: 'hidden', items }).slice(0, 160)}…`
  expect(json).toMatchObject({ items: [{ preview }] })
  return count
}

test('a list redacts no more of a large input than of a smaller one, if the job has no key', async () => {
  const few = await redactedItems(300)
  expect(few).toBeGreaterThan(0)
  expect(await redactedItems(1_200)).toBe(few)
})

test('a key is hidden if its secret is at the end of a large input', async () => {
  await using board = await openBoard()
  const input = { text: 'x'.repeat(20_000), other: 1, token: 'abc123' }
  await board.mill.enqueue(order, input, { dedup: { key: 'abc123' } })
  expect((await board.get('api/jobs')).json).toMatchObject({ items: [{ dedupKey: 'hidden' }] })
})

function scans(substring: string): number {
  const conditions = {
    search: { type: 'text', substring, text: substring },
    text: undefined,
    hasKey: false,
    kindChecks: [],
  } as const
  const search = createJobSearch(
    conditions,
    createRedaction({ redact: hideSecrets, isDefault: true }, true),
  )
  const input = '{"name":"Ada","token":"abc123"}'
  using match = vi.spyOn(String.prototype, 'match')
  expect(search?.accepts?.({ kind: 'order', dedupKey: 'order 7', input })).toBe(true)
  return match.mock.contexts.filter((text) => text === input).length
}

test('a search compares a key with the secrets of its input only if it looks for that key', () => {
  expect([scans('ada'), scans('order 7')]).toEqual([0, 1])
})

test('no pattern is copied for a string without a query', () => {
  using matchAll = vi.spyOn(String.prototype, 'matchAll')
  findQueryValues('Blue shirt')
  expect(matchAll.mock.calls.length).toBe(0)
})
