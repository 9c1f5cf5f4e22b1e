import { expect, test } from 'vitest'
import { deploys } from '../../workflows/deploys.ts'
import type { Release } from '../../workflows/deploys.ts'
import { child } from '../../workflows/flows.ts'
import { complete, mail } from './campaign.ts'
import type { Campaign } from './campaign.ts'

const pauseTwice = (run: Campaign) => ((run.carry.next += 1) < 3 ? run.pause({ for: '1s' }) : null)

test('without steps, every pause writes its follow-ups', async () => {
  const result = await complete(async (run) => {
    await run.enqueue(mail, 'same', { name: 'same' })
    const end = pauseTwice(run)
    await run.checkpoint()
    return end
  })
  expect(result).toEqual({ mails: ['same', 'same', 'same'] })
})

test.each([
  ['one name', () => 'mail', { mails: ['same'] }],
  ['a name each', String, { mails: ['same', 'same', 'same'] }],
])('a call after the last step, with %s', { tags: ['slow'] }, async (_title, nameOf, expected) => {
  const result = await complete(async (run) => {
    await run.step('step', () => 1)
    await run.enqueue(mail, 'same', { name: nameOf(run.carry.next) })
    return pauseTwice(run)
  })
  expect(result).toEqual(expected)
})

test(
  'a workflow with one page for each run writes the call of each page',
  { tags: ['slow'] },
  async () => {
    const result = await complete(async (run) => {
      await run.step(`page ${run.carry.next}`, () => 1)
      await run.enqueue(mail, 'same', { name: `mail ${run.carry.next}` })
      return pauseTwice(run)
    })
    expect(result).toEqual({ mails: ['same', 'same', 'same'] })
  },
)

test('a run that pauses earlier does not forget what is written', async () => {
  const { mails } = await complete(async (run) => {
    await run.enqueue(mail, 'first', { name: 'first' })
    await run.step('first', () => 1)
    if (run.number === 2) return pauseTwice(run)
    await run.step('second', () => 1)
    await run.enqueue(mail, 'second', { name: 'second' })
    return pauseTwice(run)
  })
  expect(mails).toEqual(['first', 'second'])
})

test('a workflow that restarts writes its follow-up again', async () => {
  const { mails } = await complete(async (run) => {
    await run.enqueue(mail, 'same', { name: 'same' })
    await run.step('step', () => 1)
    return run.number === 2 ? run.restart() : pauseTwice(run)
  })
  expect(mails).toEqual(['same', 'same'])
})

test('a run that returns before its first step does not write the follow-up again', async () => {
  const { mails } = await complete(async (run) => {
    await run.enqueue(mail, 'same', { name: 'same' })
    if (run.number === 2) return null
    await run.step('step', () => 1)
    return pauseTwice(run)
  })
  expect(mails).toEqual(['same'])
})

test.each([
  ['twice without a step before it', false, ['same', 'same']],
  ['once after a step', true, ['same']],
])('a pause writes a named follow-up %s', { tags: ['slow'] }, async (_, hasStep, expected) => {
  const { mails } = await complete(async (run) => {
    if (hasStep) await run.step('start', () => null)
    await run.enqueue(mail, 'same', { name: 'mail' })
    return run.number === 1 ? run.pause({ for: '1s' }) : run.step('step', () => 1)
  })
  expect(mails).toEqual(expected)
})

async function childrenOf(release: Release): Promise<unknown[]> {
  await using t = await deploys()
  await t.run(async (run, step) => {
    await release(run, step)
    return run.number < 3 ? run.pause({ for: 100 }) : null
  })
  return t.effects
}

test('a workflow without a carry that pauses twice writes each unnamed follow-up once', async () => {
  const children = await childrenOf(async (run) => {
    for (const input of [1, 1, Date.now()]) await run.enqueue(child, input)
    await run.step('step', () => 1)
    await run.enqueue(child, 1)
  })
  expect(children).toEqual([1, 1, expect.any(Number), 1])
})

test(
  'identical unnamed calls after different steps are all written',
  { tags: ['slow'] },
  async () => {
    const children = await childrenOf(async (run) => {
      await run.step(`page ${run.number}`, () => 1)
      await run.enqueue(child, 1)
    })
    expect(children).toEqual([1, 1, 1])
  },
)

test.each([
  ['adds', 2],
  ['removes', 1],
])('a written call is not repeated if a deploy %s its name', async (_, namedRun) => {
  const children = await childrenOf(async (run) => {
    await run.enqueue(child, 1, { name: run.number === namedRun ? 'one' : undefined })
    await run.step('step', () => 1)
  })
  expect(children).toEqual([1])
})
