import { defineHandlers, defineJob, RateLimited, typed } from 'millrace'
import type { Finding, Mill } from 'millrace'
import { expect, test } from 'vitest'
import { findingsText } from '../../src/cli/output/findings-text.ts'
import { boardOf } from '../dashboard/board.ts'
import { breakerWith, hang, openMill, unavailable } from './provider.ts'

const call = defineJob('call', { input: typed<string>(), queue: 'ocr' })
const other = defineJob('other', { queue: 'ocr' })
const breaker = breakerWith({ threshold: 1 })
const failing = defineHandlers().handle(call, (_name, run) => breaker(run, unavailable))

async function outagesOf(mill: Mill): Promise<readonly Finding[]> {
  return (await mill.health.attention()).filter(({ rule }) => rule === 'provider-down')
}

test('explain says that the provider is down, also for a job that has not run', async () => {
  await using mill = await openMill()
  const first = await mill.enqueue(call, 'a')
  const second = await mill.enqueue(call, 'b')
  const ofOtherKind = await mill.enqueue(other)
  await mill.drain(failing)
  for (const { id } of [first, second]) {
    const { reasons } = await mill.jobs.explain(id)
    const hold = { code: 'not-due', error: 'status 503', limit: { type: 'hold', isOutage: true } }
    expect(reasons).toContainEqual(expect.objectContaining(hold))
  }
  const { summary } = await mill.jobs.explain(first.id)
  expect(summary).toMatch(/on hold .*the provider is down \(status 503\)/)
  const report = JSON.stringify(await mill.jobs.explain(ofOtherKind.id))
  expect(report).toContain('"isOutage":true')
  expect(report).not.toContain('status 503')
})

test('a finding has the error from the first hold until a minute after the last', async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(call, 'a')
  await mill.drain(failing)
  const findings = await outagesOf(mill)
  expect(findings).toMatchObject([{ code: 'runs-fail', subject: 'ocr', kind: 'call', job: id }])
  expect(findingsText(findings)).toContain(
    'the provider is down, so runs have put the queue on hold. Last error: status 503',
  )
  const working = defineHandlers().handle(call, () => undefined)
  await mill.drain(working, { for: '89s' })
  expect(await outagesOf(mill)).toHaveLength(1)
  mill.advance('1s')
  expect(await outagesOf(mill)).toEqual([])
})

test('the groups of a queue share one finding', async () => {
  await using mill = await openMill()
  for (const group of ['a', 'b', 'c']) await mill.enqueue(call, group, { group })
  await mill.drain(failing)
  expect(await outagesOf(mill)).toMatchObject([
    { group: 'a', message: expect.stringContaining('group "a" and 2 others') },
  ])
})

test('a group that has no jobs left is not named', async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(call, 'a', { group: 'a' })
  await mill.enqueue(call, 'b', { group: 'b' })
  await mill.drain(failing)
  await mill.jobs.cancel(id)
  expect(await outagesOf(mill)).toMatchObject([
    { group: 'b', message: expect.stringContaining('group "b" on hold') },
  ])
})

test('a rate limit after an outage is not reported as one', async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(call, 'a')
  await mill.drain(failing)
  const limited = defineHandlers().handle(call, () => Promise.reject(new RateLimited('1m')))
  await mill.drain(limited, { for: '30s' })
  expect((await mill.jobs.explain(id)).summary).toContain('after a run threw RateLimited')
  expect(await outagesOf(mill)).toEqual([])
})

test('a request that always times out is reported while its job waits', async () => {
  await using mill = await openMill()
  await mill.enqueue(call, 'a')
  const hanging = defineHandlers().handle(call, (_name, run) => breaker(run, () => hang(mill)))
  await mill.drain(hanging, { for: '1m' })
  expect(await outagesOf(mill)).toMatchObject([{ error: expect.stringContaining('its timeout') }])
})

test('the dashboard shows the error, redacted', async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(call, 'a')
  await mill.drain(failing)
  const board = boardOf(mill, {
    redact: (value) => (typeof value === 'string' ? value.replace('503', 'hidden') : value),
  })
  for (const path of ['api/overview', `api/jobs/${id}`]) {
    const { text } = await board.get(path)
    expect(text).toMatch(/the provider is down[^"]*status hidden/)
    expect(text).not.toContain('status 503')
  }
})
