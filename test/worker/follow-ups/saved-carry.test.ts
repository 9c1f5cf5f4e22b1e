import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { defineJob, GiveUp, LeaseLostError, RateLimited, typed } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { campaign, complete, mail, mailsOf, runOnce, runToEnd } from './campaign.ts'
import type { Campaign } from './campaign.ts'

function failUntil(run: Campaign, number: number): void {
  if (run.number < number) throw new Error('try again')
}

const INTERRUPTIONS: Record<string, (run: Campaign, bench: ManualSetup) => Promise<unknown>> = {
  'an error': () => Promise.reject(new Error('try again')),
  'a checkpoint and an error': (run) => run.checkpoint().then(() => failUntil(run, Infinity)),
  'a rate limit': () => Promise.reject(new RateLimited('1s')),
  'a timeout': (_run, { clock }) => new Promise(() => clock.advance(5_000)),
}

describe.each(Object.entries(INTERRUPTIONS))('after %s', (name, interrupt) => {
  for (const order of ['enqueue advance stop', 'enqueue stop advance', 'advance enqueue stop']) {
    const isQuick =
      name === 'an error' ||
      (name === 'a checkpoint and an error' && order === 'enqueue advance stop')
    test(`a loop has each follow-up once: ${order}`, slowUnless(isQuick), async () => {
      const result = await complete(async (run, bench) => {
        while (run.carry.next < 5) {
          const row = run.carry.next
          for (const action of order.split(' ')) {
            if (action === 'enqueue') await run.enqueue(mail, row, { name: `mail ${row}` })
            else if (action === 'advance') run.carry.next += 1
            else if (row === [0, 3][run.number - 1]) await interrupt(run, bench)
          }
        }
      })
      expect(result).toEqual({ mails: [0, 1, 2, 3, 4] })
    })
  }
})

test.each([
  ['one name', () => 'mail', { mails: [2] }],
  ['a name each', (row: number) => `mail ${row}`, { mails: [0, 1, 2] }],
])(
  'one different call in each run, with %s',
  { tags: ['slow'] },
  async (_title, nameOf, expected) => {
    const result = await complete(async (run) => {
      await run.enqueue(mail, run.carry.next, { name: nameOf(run.carry.next) })
      run.carry.next += 1
      failUntil(run, 3)
    })
    expect(result).toEqual(expected)
  },
)

test('a partner that allows one page per run loses no page', { tags: ['slow'] }, async () => {
  const { mails } = await complete(async (run) => {
    const page = (run.carry.next += 1)
    for (const row of 'ab') await run.enqueue(mail, `${page}${row}`, { name: `${page}${row}` })
    if (page < 2) throw new RateLimited('1s')
  })
  expect(mails).toEqual(['1a', '1b', '2a', '2b'])
})

test.each([
  ['identical', () => 'tick'],
  ['random', () => randomUUID()],
])('a loop with %s inputs has one job per iteration', { tags: ['slow'] }, async (_title, input) => {
  const { mails } = await complete(async (run) => {
    for (; run.carry.next < 5; run.carry.next += 1) {
      await run.enqueue(mail, input(), { name: `mail ${run.carry.next}` })
      await run.checkpoint()
      if (run.carry.next === 2) failUntil(run, 2)
    }
  })
  expect(mails).toHaveLength(5)
})

test.each(['returns', 'commits'])('a last run that only %s writes the saved calls', async (end) => {
  const { mails } = await complete((run) => {
    if (run.carry.next === 1) return end === 'commits' ? run.transaction(async () => {}) : null
    void run.enqueue(mail, 'saved', { name: 'saved' })
    run.carry.next = 1
    throw new Error('try again')
  })
  expect(mails).toEqual(['saved'])
})

test('a repeated call does not replace the input of a call that followed it', async () => {
  const { mails } = await complete(async (run) => {
    await run.enqueue(mail, 'started', { name: 'started', dedup: 'status' })
    if (run.carry.next === 0) await run.enqueue(mail, 'paid', { name: 'paid', dedup: 'status' })
    run.carry.next += 1
    failUntil(run, 3)
  })
  expect(mails).toEqual(['paid'])
})

test('a repeated page with random inputs is written once', async () => {
  const { mails } = await complete(async (run) => {
    for (const id of [1, 2, 3]) {
      if (id === 3) failUntil(run, 2)
      await run.enqueue(mail, randomUUID(), { name: `mail ${id}` })
      run.carry.next += 1
    }
  })
  expect(mails).toHaveLength(3)
})

test('saved calls keep their keys and merge functions', async () => {
  const sum = defineJob('sum', {
    input: typed<number>(),
    queue: 'mail',
    dedup: 'all',
    merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
  })
  const { mails } = await complete(async (run) => {
    for (; run.carry.next < 4; run.carry.next += 1) {
      if (run.carry.next === 2) failUntil(run, 2)
      await run.enqueue(sum, 10 ** run.carry.next, { name: `digit ${run.carry.next}` })
    }
  })
  expect(mails).toEqual([1111])
})

async function saveOne(run: Campaign): Promise<void> {
  if (run.carry.next > 0) return
  await run.enqueue(mail, `run ${run.number}`, { name: `mail ${run.number}` })
  run.carry.next = 1
  await run.checkpoint()
}

const saveAndDie = (run: Campaign) => saveOne(run).then(() => Promise.reject(new GiveUp('no')))

test('a dead job writes no follow-ups until a manual retry completes it', async () => {
  await using bench = await manualSetup()
  const { id } = await bench.mill.enqueue(campaign)
  expect(await runToEnd(bench, id, saveAndDie)).toBe('dead')
  expect(await mailsOf(bench)).toEqual([])
  await bench.mill.jobs.retry(id)
  await runToEnd(bench, id, saveOne)
  expect(await mailsOf(bench)).toEqual(['run 1'])
  expect((await bench.sql.query('select from follow_ups')).rowCount).toBe(0)
})

test.each([false, true])(
  'a handle that completes the job writes its saved calls (strict: %s)',
  async (strict) => {
    await using bench = await manualSetup()
    const { id } = await bench.mill.enqueue(campaign)
    await runToEnd(bench, id, saveAndDie)
    await bench.mill.jobs.retry(id)
    const [handle] = await bench.mill.claim({ kinds: [campaign], strict })
    expect(await handle?.complete()).toBe(true)
    expect(await mailsOf(bench)).toEqual(['run 1'])
  },
)

test('removing a job erases its saved calls', async () => {
  await using bench = await manualSetup()
  const { id } = await bench.mill.enqueue(campaign)
  await runToEnd(bench, id, saveAndDie)
  expect((await bench.sql.query('select from follow_ups')).rowCount).toBe(1)
  await bench.mill.jobs.remove(id)
  expect((await bench.sql.query('select from follow_ups')).rowCount).toBe(0)
})

test('a saved call that the database rejects makes the job dead', async () => {
  await using bench = await manualSetup()
  await bench.sql.query(`alter table jobs add check (kind <> 'mail')`)
  const { id } = await bench.mill.enqueue(campaign)
  const state = await runToEnd(bench, id, (run) => saveOne(run).then(() => failUntil(run, 2)))
  expect(state).toBe('dead')
})

test('a run that has lost its lease saves no calls', async () => {
  await complete(async (run, { sql }) => {
    await sql.query(`update leases set run = run + 1`)
    const error = await saveOne(run).catch((thrown: unknown) => thrown)
    await sql.query(`update leases set run = run - 1`)
    const { rowCount } = await sql.query('select from follow_ups')
    if (!(error instanceof LeaseLostError) || rowCount !== 0) throw new GiveUp('it was saved')
  }).then(({ mails }) => expect(mails).toEqual(['run 1']))
})

test.each([
  ['twice', /already enqueued the follow-up "twice"/],
  ['', /follow-up name/],
])('the name %j makes the job dead', { tags: ['slow'] }, async (name, message) => {
  await using bench = await manualSetup()
  const { id } = await bench.mill.enqueue(campaign)
  const state = await runOnce(bench, id, async (run) => {
    for (const row of [1, 2]) await run.enqueue(mail, row, { name })
  })
  expect(state).toBe('dead')
  expect(await bench.mill.jobs.get(id)).toMatchObject({
    error: { message: expect.stringMatching(message) },
  })
})
