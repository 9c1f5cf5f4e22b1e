// oxlint-disable vitest/expect-expect -- `assertRefused` asserts
import postgres from 'postgres'
import { describe, expect, onTestFinished, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Handlers, Run } from 'millrace'
import { replayJob, runHandler, testMill } from 'millrace/testing'
import { collect } from '../../support/collect.ts'
import { databaseOfFile, poolOfFile } from '../../support/file-database.ts'
import { slowUnless } from '../../support/tags.ts'

const UNNAMED = /Refused 'unnamed-follow-up'.*put the item or the page in the name/
const BEFORE_WAIT =
  /Refused 'follow-up-before-wait'.*To start it now.*run.transaction\("ask".*To start it at the end/

const mail = defineJob('mail', { input: typed<unknown>() })
const part = defineJob('part', { input: typed<number>(), result: typed<number>() })
const order = defineJob('order', {
  carry: { next: 0 },
  signals: { go: typed<null>() },
  retry: { backoff: { type: 'fixed', base: '1m', jitter: 0 } },
})
type Body = (run: Run<typeof order>) => unknown

const release = (body: Body): Handlers<string> =>
  defineHandlers()
    .handle(order, (_, run) => body(run))
    .handle(part, (input) => input)

async function start() {
  const mill = await testMill({ database: await poolOfFile(), logger: false })
  const { id } = await mill.enqueue(order)
  const mails = () => mill.enqueued(mail)
  return {
    mill,
    id,
    async assertRefused(handlers: Handlers<string>, message: RegExp): Promise<void> {
      await expect(mill.drain(handlers, { for: '1d' })).rejects.toThrow(message)
      expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
      expect(await mails()).toEqual([])
      await mill.jobs.reschedule(id, { delay: 0 })
    },
    async finish(body: Body): Promise<unknown[]> {
      await mill.drain(release(body), { for: '1d' })
      expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
      return mails()
    },
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

/** As in JavaScript, or in a function for any kind. */
const enqueueUnnamed = (run: Run): Promise<void> => run.enqueue(mail, 'unnamed')
const ask = (run: Run): Promise<void> => run.enqueue(mail, 'ask', { name: 'ask' })
const sleep = (run: Run): Promise<void> => run.sleep('sleep', '1h')
const askNow = (run: Run): Promise<void> =>
  run.transaction('ask', async (tx) => void (await tx.enqueue(mail, 'ask')))

const both: Body = (run) => Promise.all([sleep(run), run.waitFor('go')])

function save(run: Run<typeof order>): Promise<void> {
  run.carry.next += 1
  return run.checkpoint()
}

function once(enqueue: Body): Body {
  return (run) => {
    if (run.carry.next === 0) void enqueue(run)
    return save(run)
  }
}

function inOrder(...parts: Body[]): Body {
  return async (run) => {
    for (const each of parts) await each(run)
  }
}

function failOnce(run: Run): void {
  if (run.number === 1) throw new Error('try again')
}

describe('an unnamed follow-up in a kind with a carry', () => {
  for (const [title, body] of [
    ['in the first run', enqueueUnnamed],
    ['in a later run', inOrder(failOnce, enqueueUnnamed)],
    ['if the handler catches errors', (run) => enqueueUnnamed(run).catch(() => null)],
    ['in a workflow', inOrder(sleep, enqueueUnnamed)],
    ['in the final transaction', (run) => run.transaction(() => enqueueUnnamed(run))],
  ] satisfies [string, Body][]) {
    test(
      `is refused ${title}, and a name continues the job`,
      slowUnless(title === 'in the first run'),
      async () => {
        await using t = await start()
        await t.assertRefused(release(body), UNNAMED)
        expect(await t.finish(ask)).toEqual(['ask'])
      },
    )
  }

  test(
    'is not skipped by a checkpoint, if the handler does not await it',
    { tags: ['slow'] },
    async () => {
      await using t = await start()
      await t.assertRefused(release(once(enqueueUnnamed)), UNNAMED)
      expect(await t.finish(once(ask))).toEqual(['ask'])
    },
  )

  test('rolls back the transaction of a library', { tags: ['slow'] }, async () => {
    await using t = await start()
    const sql = postgres(await databaseOfFile(), { max: 1 })
    onTestFinished(() => sql.end())
    const body: Body = (run) =>
      run.transaction(sql, () => enqueueUnnamed(run).catch(() => ask(run)))
    await t.assertRefused(release(body), UNNAMED)
    expect(await t.finish(ask)).toEqual(['ask'])
  })

  test('is refused in a batch', { tags: ['slow'] }, async () => {
    await using t = await start()
    const batch = defineHandlers().handleMany(
      order,
      (jobs) => jobs.map(({ run }) => enqueueUnnamed(run)),
      { size: 2 },
    )
    await t.assertRefused(batch, UNNAMED)
  })

  test('is refused in runHandler', async () => {
    await expect(runHandler(release(enqueueUnnamed), order, undefined)).rejects.toThrow(UNNAMED)
  })
})

const WAITS: Record<string, Body> = {
  sleep,
  'a sleep that is over at once': (run) => run.sleep('sleep', 0),
  'waitFor, whose signal has arrived': (run) => run.waitFor('go'),
  receive: (run) => run.receive('next', ['go']),
  call: (run) => run.call(part, 1),
  callMany: (run) => run.callMany(part, [1]),
  gather: (run) => run.gather(part, [1]),
}

describe('a follow-up before a wait', () => {
  for (const [title, wait] of Object.entries(WAITS)) {
    test(`is refused before ${title} begins`, slowUnless(title.endsWith('at once')), async () => {
      await using t = await start()
      await t.mill.signal(order, t.id, 'go', null)
      await t.assertRefused(release(inOrder(ask, wait)), BEFORE_WAIT)
      expect(await collect(t.mill.jobs.steps(t.id))).toEqual([])
      expect(await t.finish(inOrder(wait, ask))).toEqual(['ask'])
    })
  }

  test.each<[string, Body]>([
    ['beside it', (run) => Promise.all([run.sleep('sleep', 0), ask(run)])],
    [
      'between its start and its await',
      async (run) => {
        const waiting = sleep(run)
        await run.step('step', () => null)
        await ask(run)
        await waiting
      },
    ],
    [
      'in a parallel branch',
      (run) => Promise.all([sleep(run), run.step('step', () => null).then(() => ask(run))]),
    ],
  ])('is refused if it is enqueued %s', { tags: ['slow'] }, async (_, body) => {
    await using t = await start()
    await t.assertRefused(release(body), BEFORE_WAIT)
  })

  describe.each<[string, Body]>([
    ['was dropped', inOrder(ask, sleep)],
    ['was saved by a checkpoint', inOrder(ask, save, sleep)],
  ])('that %s', (_, wrong) => {
    test.each<[string, Body]>([
      ['a transaction', inOrder(askNow, save, sleep)],
      ['a call after the wait', inOrder(save, sleep, ask)],
    ])('is written once by %s', async (_cure, cured) => {
      await using t = await start()
      await t.assertRefused(release(wrong), BEFORE_WAIT)
      expect(await t.finish(cured)).toEqual(['ask'])
    })
  })

  test('is not taken over by a transaction that only has its name', async () => {
    await using t = await start()
    const mails = await t.finish(async (run) => {
      if (run.carry.next === 0) await run.enqueue(mail, 'other', { name: 'ask' })
      await inOrder(save, failOnce, askNow)(run)
    })
    expect(mails.map(String).toSorted()).toEqual(['ask', 'other'])
  })

  test(
    'is refused if a wait of an earlier run would suspend the job again',
    { tags: ['slow'] },
    async () => {
      await using t = await start()
      await t.mill.drain(release(both))
      await t.assertRefused(release(inOrder(ask, both)), BEFORE_WAIT)
    },
  )
})

test.each<[string, Body]>([
  ['the backoff of a step', inOrder(ask, (run) => run.step('pay', () => failOnce(run)))],
  [
    'a wait that has lost a race',
    inOrder(
      (run) => Promise.race([run.waitFor('go'), sleep(run)]),
      ask,
      (run) => run.step('step', () => null),
    ),
  ],
  [
    'a wait after a pause has written it',
    async (run) => {
      await run.step('step', () => null)
      await ask(run)
      return run.number === 1 ? run.pause({ for: '1m' }) : sleep(run)
    },
  ],
])('a follow-up is not refused for %s', async (_, body) => {
  await using t = await start()
  expect(await t.finish(body)).toEqual(['ask'])
})

test('the replay of a workflow does not take an unfinished step for a wait', async () => {
  await using t = await start()
  const handlers = release(inOrder(ask, (run) => run.step('pay', () => failOnce(run))))
  await t.mill.drain(handlers)
  expect(await replayJob(t.mill, t.id, { handlers })).toMatchObject({ next: ['pay'] })
  expect(await t.mill.enqueued(mail)).toEqual([])
})
