import { expect, test } from 'vitest'
import { manualSetup, NOON } from '../support/mill.ts'
import { boardOf } from './board.ts'

test('a response says when its oldest statistics were read', async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  const readAt = async (route: string): Promise<number> =>
    Date.parse((await board.get(`api/${route}`)).headers.get('millrace-read-at') ?? '') - NOON
  await board.get('api/overview')
  t.clock.advance(3_000)
  for (const route of ['overview', 'queues', 'outboxes']) expect(await readAt(route)).toBe(0)
  expect(await readAt('locks')).toBe(3_000)
  t.clock.advance(3_000)
  expect(await readAt('outboxes')).toBe(6_000)
})
