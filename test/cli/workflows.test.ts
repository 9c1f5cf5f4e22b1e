import { expect, test } from 'vitest'
import { GiveUp } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import {
  startFlow,
  child,
  carryingWorkflow,
  childrenOf,
  endOf,
  fail,
  flow,
  hookedWorkflow,
  untilSuspended,
  workOnChildren,
} from '../workflows/flows.ts'
import type { FlowHandler } from '../workflows/flows.ts'

async function suspended(handler: FlowHandler) {
  const at = await setup()
  const id = await startFlow(at.mill, handler)
  await untilSuspended(at.sql, id)
  const run = (...args: string[]) => millrace([...args, '-d', at.url, '-s', at.schema])
  return { ...at, id, run }
}

test(
  'commands say what a suspended job waits for, and list its steps and children',
  { tags: ['slow'] },
  async () => {
    await using at = await suspended(async (run) => {
      await run.step('charge', () => ({ receipt: 7 }))
      await Promise.all([run.waitFor('go:\u202E'), run.callMany(child, [1, 2])])
    })
    const { id, run } = at
    const [first = ''] = await childrenOf(at.sql, id)
    const cases: readonly (readonly [string[], RegExp])[] = [
      [['steps', id], /charge +step +completed .*\{"receipt":7\}\n.*waiting.*\n.*2 of 2 jobs/],
      [['show', id], /waits for +signal "go:\\u202e", call-many "child"/],
      [['show', first], new RegExp(`parent +${id}`)],
      [['explain', id], /it waits for the signal "go:\\u202e", the child jobs "child"/],
      [['journal', id], /paused .* waits for/],
      [['list', '--waiting', 'suspended'], /\(suspended\).*when a signal or a child wakes it\n$/],
      [['list', '--parent', id], /^id.*\n(\w+ +child .*\n){2}$/],
    ]
    for (const [args, text] of cases) {
      const { out } = await run('jobs', ...args)
      expect(out).toMatch(text)
      expect(out).not.toContain('275760')
    }
    expect((await run('stats')).out).toMatch(/default +flow +0 +- +0 +0 +0 +1 /)
  },
)

test('jobs signal wakes a workflow with the exact data, and warns of a name that it does not wait for', async () => {
  await using at = await suspended(async (run) => [
    await run.waitFor('go:1'),
    typeof (await run.waitFor('other')),
  ])
  const { id, run } = at

  expect((await run('jobs', 'signal', id, 'go:1', '{')).code).toBe(2)
  expect((await run('jobs', 'signal', id, 'other')).err).toContain('It waits for "go:1".')
  expect(await run('jobs', 'signal', id, 'go:1', '1.0')).toEqual({
    code: 0,
    out: 'sent\n',
    err: '',
  })
  expect(await endOf(at, id)).toEqual([1, 'undefined'])
  expect((await run('jobs', 'steps', id, '--json')).out).toContain('"value":1.0,')
  expect(await run('jobs', 'signal', id, 'go')).toMatchObject({
    code: 1,
    out: `not sent: job ${id} has ended\n`,
  })
  expect((await run('jobs', 'signal', '0'.repeat(26), 'go')).code).toBe(1)
})

test(
  'jobs retry names the steps that followed the failure, and repeats completed ones only when confirmed',
  { tags: ['slow'] },
  async () => {
    await using at = await setup()
    const run = (...args: string[]) => millrace(['jobs', ...args, '-d', at.url, '-s', at.schema])
    const id = await startFlow(at.mill, async (each) => {
      await each.step('charge', () => 1)
      await each
        .step('ship', () => fail(new GiveUp('no')))
        .catch((error) => each.step('notify', () => 1).then(() => fail(error)))
    })
    await endOf(at, id)

    expect((await run('signal', id, 'go')).out).toContain('gets the signal if it is retried')
    expect(await run('retry', id, '--from', 'chrage')).toMatchObject({
      code: 2,
      err: expect.stringContaining('"charge", "ship", "notify"'),
    })
    expect(await run('retry', id, '--from', 'charge')).toMatchObject({
      code: 2,
      err: expect.stringMatching(/flow: charge\n {2}flow: notify\n.*--yes/s),
    })
    expect(await run('retry', id)).toMatchObject({
      code: 0,
      err: expect.stringContaining('does not undo them:\n  flow: notify'),
    })
    await endOf(at, id)
    expect(await run('retry', id, '--from', 'charge', '--yes')).toMatchObject({
      code: 0,
      out: 'enqueued again: 1 of 1\n',
    })
  },
)

test(
  'jobs signal knows the names of a receive, and can be repeated with an id',
  { tags: ['slow'] },
  async () => {
    await using at = await suspended(async (run) => [
      await run.receive('first', ['go', 'other']),
      await run.receive('second', ['go', 'other']),
    ])
    const { id, run } = at

    expect((await run('jobs', 'signal', id, 'typo')).err).toContain('It waits for "go", "other".')
    await untilSuspended(at.sql, id, 2)
    expect((await run('jobs', 'show', id)).out).toMatch(
      /waits for +signal "go" or "other"\nunread signals +1 × "typo"/,
    )
    expect(await run('jobs', 'signal', id, 'go', '1', '--signal-id', 'a')).toMatchObject({
      err: '',
    })
    await run('jobs', 'signal', id, 'go', '1', '--signal-id', 'a')
    await run('jobs', 'signal', id, 'other')
    expect(await endOf(at, id)).toEqual([{ signal: 'go', data: 1 }, { signal: 'other' }])
  },
)

test(
  'jobs retry says why a hook blocks a workflow, and --force retries it',
  { tags: ['slow'] },
  async () => {
    await using at = await setup()
    const run = (...args: string[]) => millrace([...args, '-d', at.url, '-s', at.schema])
    const id = await hookedWorkflow(at.mill)

    expect((await run('jobs', 'show', id)).out).toMatch(/hook +\w{26} \(refund, completed\)/)
    expect(await run('jobs', 'retry', id)).toMatchObject({
      code: 1,
      err: expect.stringContaining('Check what it did. To repeat the steps, add --force --from'),
    })
    expect(await run('jobs', 'retry', id, '--force')).toMatchObject({
      code: 2,
      err: expect.stringContaining('a refunded order would be shipped'),
    })
    expect(await run('jobs', 'retry', id, '--force', '--yes')).toMatchObject({ code: 0 })
  },
)

test('jobs retry --from says that a carry needs --force', { tags: ['slow'] }, async () => {
  await using at = await setup()
  const id = await carryingWorkflow(at.mill)
  const retry = (...args: string[]) =>
    millrace([
      'jobs',
      'retry',
      id,
      '--from',
      'draft',
      '--yes',
      ...args,
      '-d',
      at.url,
      '-s',
      at.schema,
    ])
  expect(await retry()).toMatchObject({ code: 1, err: expect.stringContaining('keep their carry') })
  expect(await retry('--force')).toMatchObject({ code: 0 })
})

test(
  'jobs signal stores a signal for a dead workflow, and warns of a misspelled name',
  { tags: ['slow'] },
  async () => {
    await using at = await setup()
    const id = await startFlow(at.mill, (each) => each.waitFor('go', { timeout: 1 }))
    await endOf(at, id)
    const send = (name: string) =>
      millrace(['jobs', 'signal', id, name, '-d', at.url, '-s', at.schema])

    expect(await send('go')).toMatchObject({
      code: 1,
      out: expect.stringMatching(/^stored/),
      err: '',
    })
    expect((await send('og')).err).toContain('It waits for "go".')
  },
)

test(
  'jobs retry and jobs remove name the child that they leave out',
  { tags: ['slow'] },
  async () => {
    await using at = await setup()
    const jobs = (...args: string[]) => millrace(['jobs', ...args, '-d', at.url, '-s', at.schema])
    await workOnChildren(at.mill, () => fail(new GiveUp('no stock')))
    const id = await startFlow(at.mill, (run) => run.call(child, 1).catch(() => 'refunded'))
    await endOf(at, id)
    const [called = ''] = await childrenOf(at.sql, id)

    expect(await jobs('retry', '--state', 'dead')).toMatchObject({
      out: 'enqueued again: 0 of 1\n',
      err: expect.stringContaining(`pass their ids, or add --force:\n  ${called}, called by ${id}`),
    })
    expect((await jobs('remove', '--kind', 'flow', '--descendants')).err).toContain(
      '1 job and 1 descendant',
    )
    expect(await jobs('remove', id)).toMatchObject({
      code: 0,
      err: expect.stringContaining(called),
    })
    expect(await jobs('remove', id, '--descendants')).toMatchObject({
      code: 0,
      err: 'Also removed 1 descendant.\n',
    })

    const { id: parent } = await at.mill.enqueue(flow)
    await endOf(at, parent)
    expect(await jobs('remove', '--parent', parent, '--descendants', '--yes')).toMatchObject({
      code: 1,
      err: expect.stringContaining(parent),
    })
  },
)
