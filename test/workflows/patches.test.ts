import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, RateLimited } from 'millrace'
import type { Middleware, Run } from 'millrace'
import { runHandler } from 'millrace/testing'
import { deploys, thenWait } from './deploys.ts'
import type { Deploys, Release } from './deploys.ts'
import { fail, flow } from './flows.ts'

const giveUp = (): never => fail(new GiveUp('no'))
const draft: Release = (_, step) => step('draft')
const polished: Release = async (run, step) => {
  await step('draft')
  const isPatched = await run.patched('polish')
  if (isPatched) await step('polish')
  return isPatched
}

const aroundWait: Release = async (run, step) => [
  await run.patched('top'),
  await run.patched('second'),
  await thenWait(polished)(run, step),
  await run.patched('end'),
  await run.patched('top'),
]

test('a patch is false before the wait of a job, and true after it', async () => {
  await using t = await deploys()
  await t.run(thenWait(draft))
  expect(await t.run(aroundWait, 'go')).toEqual([false, false, false, true, false])
  expect((await t.mill.jobs.steps(t.id).page()).items.map(({ name }) => name)).toEqual([
    'draft',
    'go',
  ])
  expect((await t.mill.jobs.log(t.id).page()).items.map(({ text }) => text)).toEqual(
    ['top', 'second', 'polish'].map((name) => expect.stringContaining(`"${name}" is false`)),
  )
})

const branches: Release = (run, step) =>
  Promise.all([
    run.waitFor('other').then(() => run.patched('other')),
    thenWait(polished)(run, step),
  ])

test('each branch has its own point', { tags: ['slow'] }, async () => {
  await using t = await deploys()
  await t.run((run, step) => Promise.all([run.waitFor('other'), thenWait(draft)(run, step)]))
  await t.run(branches, 'other')
  expect(await t.run(branches, 'go')).toEqual([true, false])
})

const race: Release = (run, step) =>
  Promise.race([step('a').then(() => run.patched('p')), step('b')])

test('a patch does not change the winner of a race', { tags: ['slow'] }, async () => {
  await using t = await deploys()
  await t.run(thenWait((_, step) => Promise.all([step('a'), step('b')])))
  expect(await t.run(race, 'go')).toBe(false)
})

test('a patch is false if the job waits after it for a signal that it requested before', async () => {
  await using t = await deploys()
  await t.run((run, step) => Promise.all([run.waitFor('go'), step('draft')]))
  expect(
    await t.run((run, step) => Promise.all([run.waitFor('go'), polished(run, step)]), 'go'),
  ).toEqual([null, false])
})

test.each<[string, Release, boolean]>([
  ['the step before it', (run) => run.step('draft', giveUp), true],
  ['code before it', (_, step) => step('draft').then(giveUp), true],
  ['the step after it', (run, step) => step('draft').then(() => run.step('send', giveUp)), false],
  [
    'the wait after it',
    (run, step) => step('draft').then(() => run.waitFor('go', { timeout: 100 })),
    false,
  ],
])(
  'a patch is decided in the retry of a job that died of %s',
  { tags: ['slow'] },
  async (_, old, expected) => {
    await using t = await deploys()
    expect(await t.run(old)).toBe('dead')
    await t.mill.jobs.retry(t.id)
    expect(await t.run(polished)).toBe(expected)
  },
)

const inDoubt: Release = async (run) => [
  await run.patched('p'),
  await run.step('send', giveUp).catch((error: unknown) => Object(error).inDoubt),
]

/** Claims the job as a worker that then dies. */
async function loseRun({ mill }: Deploys): Promise<void> {
  mill.advance('2h')
  expect(await mill.claim({ kinds: [flow] })).toHaveLength(1)
  mill.advance('5m')
}

const interrupt = (): never => fail(new RateLimited('1h'))

test('a patch is true after a lost run, and the step after it stays in doubt', async () => {
  await using t = await deploys()
  await loseRun(t)
  expect(await t.run(inDoubt)).toEqual([true, true])
  expect((await t.mill.jobs.log(t.id).page()).items).toMatchObject([
    { text: expect.stringContaining('"p" is true, but a run was lost') },
  ])
})

test.each([false, true])(
  'a new job gets a patch although its runs ended just before it (open wait: %s)',
  { tags: ['slow'] },
  async (hasWait) => {
    await using t = await deploys()
    const release: Release = async (run, step) => {
      const wait = hasWait && run.waitFor('go')
      await run.sleep('suspend once', 100)
      await step('draft')
      if (run.number === 2) interrupt()
      t.effects.push(await run.patched('moderate'))
      await wait
    }
    await t.run(release)
    await loseRun(t)
    await t.run(release)
    expect(t.effects).toEqual(['draft', true])
  },
)

test(
  'a new job gets both of two parallel patches if only one was recorded',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.run((run) => run.patched('b').then(interrupt))
    await loseRun(t)
    expect(await t.run((run) => Promise.all([run.patched('a'), run.patched('b')]))).toEqual([
      true,
      true,
    ])
  },
)

test(
  'a patch before the previous step is false if the replaced step may have been running',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.run((_, step) => step('draft').then(interrupt))
    await loseRun(t)
    await t.run(async (run, step) => {
      const isPatched = await run.patched('new provider')
      await step('draft')
      await step(isPatched ? 'new' : 'old')
    })
    expect(t.effects).toEqual(['draft', 'old'])
  },
)

test.each([
  [true, polished],
  [false, draft],
])('a patch stays %s after a retry from an earlier step', async (expected, first) => {
  await using t = await deploys()
  await t.run(thenWait(first))
  await t.run(async (run, step) => (await thenWait(polished)(run, step), giveUp()), 'go')
  await t.mill.jobs.retry(t.id, { from: 'draft' })
  expect(await t.run(polished)).toBe(expected)
})

test('a restart decides a patch again', async () => {
  await using t = await deploys()
  await t.run(thenWait(draft))
  const release: Release = async (run) => {
    t.effects.push(await run.patched('p'))
    return run.number === 2 ? run.restart() : null
  }
  await t.run(release, 'go')
  expect(t.effects).toEqual(['draft', false, true])
})

const loop =
  (isNew: boolean): Release =>
  async (run) => {
    const seen = []
    for (const n of [0, 1, 2, 3]) {
      if (isNew) seen.push([await run.patched('all'), await run.patched(`each ${n}`)])
      await run.waitFor(`go:${n}`)
    }
    return seen.join(' ')
  }

test(
  'in a loop, each iteration keeps the path of the release that reached it first',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.run(loop(false))
    for (const n of [0, 1, 2]) await t.run(loop(n !== 1), `go:${n}`)
    expect(await t.run(loop(true), 'go:3')).toBe('false,false false,true false,false false,true')
    expect(t.warnings).toEqual([])
  },
)

const addedAndRemoved: Release = async (run, step) => {
  await step('added')
  const before = await run.patched('before')
  await run.waitFor('go')
  await step('next')
  return [before, await run.patched('after')]
}

test('added and removed steps do not mislead a patch', { tags: ['slow'] }, async () => {
  await using t = await deploys()
  await t.run(thenWait(draft))
  expect(await t.run(addedAndRemoved, 'go')).toEqual([false, true])
})

test.each<[string, Release, number]>([
  ['warns if it takes the old path', draft, 1],
  ['is silent if it keeps the new path', (_, step) => step('draft').then(() => step('polish')), 0],
])('code without the patch of a job %s', { tags: ['slow'] }, async (_, release, count) => {
  await using t = await deploys()
  await t.run(thenWait(polished))
  await t.run(thenWait(release), 'go')
  expect(t.warnings.filter((line) => line.includes('lacks it'))).toHaveLength(count)
})

test('runHandler takes the results of patches, and invalid calls are rejected', async () => {
  const handlers = defineHandlers().handle(flow, async (_, run) => [
    await run.patched('old'),
    await run.patched('new'),
    await run.patched('').catch(String),
    await run.step('a', () => run.patched('inner').catch(String)),
  ])
  const { result } = await runHandler(handlers, flow, undefined, { patches: { old: false } })
  expect(result).toEqual([
    false,
    true,
    expect.stringContaining('blank'),
    expect.stringContaining('inside the step'),
  ])
})

const paged = defineJob('paged', { carry: 0, retry: { backoff: { type: 'fixed', base: '1h' } } })

/** Its second run skips the recorded step. */
const skipsByCarry = (results: unknown[], atTop?: (run: Run<typeof paged>) => unknown) =>
  defineHandlers()
    .handle(flow, () => null)
    .handle(paged, async (_, run) => {
      await atTop?.(run)
      if (run.carry > 0) return void results.push(await run.patched('p').catch(String))
      run.carry = await run.step('page', () => 1)
      return run.pause({ for: '1s' })
    })

test(
  'a patch that follows a read of the carry stops the job until it is moved',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    const { id } = await t.mill.enqueue(paged)
    await t.mill.drain(skipsByCarry(t.effects), { for: '1m' })
    expect(t.effects).toEqual([])
    expect(await t.mill.jobs.get(id)).toMatchObject({
      lastError: { message: expect.stringContaining('before it reads run.carry') },
    })
    await t.mill.drain(
      skipsByCarry(t.effects, (run) => run.patched('p')),
      { for: '2h' },
    )
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  },
)

const readsCarry: Middleware = ({ run }, next) => (JSON.stringify(run.carry), next())

test(
  'a new job that skips steps by its carry gets a patch, also if middleware reads the carry',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.mill.enqueue(paged)
    const handlers = skipsByCarry(t.effects, (run) => run.patched('p'))
    await t.mill.drain(handlers, { for: '1m', middleware: [readsCarry] })
    expect(t.effects).toEqual([true])
  },
)

test('the first run already fails if it reads a carry before a patch', async () => {
  const handlers = defineHandlers()
    .handle(paged, async (_, run) => void [run.carry, await run.patched('p')])
    .handle(flow, async (_, run) => [run.carry ?? null, await run.patched('p')])
  const { error } = await runHandler(handlers, paged, undefined, { patches: { p: true } })
  expect(error).toMatchObject({ message: expect.stringContaining('before it reads run.carry') })
  expect((await runHandler(handlers, flow, undefined)).result).toEqual([null, true])
})
