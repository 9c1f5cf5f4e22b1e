import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  defineHandlers,
  defineJob,
  GiveUp,
  open,
  typed,
  UnknownJobError,
  UnknownKindError,
} from 'millrace'
import { replayJob } from 'millrace/testing'
import { setup } from '../support/mill.ts'
import { deploys, thenWait } from '../workflows/deploys.ts'
import type { Release } from '../workflows/deploys.ts'
import { child, fail, flow, startFlow, untilSuspended } from '../workflows/flows.ts'

const inOrder = (...parts: readonly Release[]): Release =>
  thenWait(async (run, step) => {
    for (const part of parts) await part(run, step)
  })
const draft: Release = (_, step) => step('draft')
const polish: Release = (_, step) => step('polish')
const pay: Release = (run) => run.call(child, 1)
const OK = { isCompatible: true }

test('a replay reports each change, and executes no step', async () => {
  await using t = await deploys()
  await t.run(inOrder(draft, pay))
  const cases: readonly (readonly [Release, object])[] = [
    [
      inOrder(draft, pay),
      { ...OK, replayed: ['draft', 'child', 'go'], next: ['go'], unchecked: [] },
    ],
    [inOrder(draft, () => sleep(30), pay), OK],
    [inOrder(draft, polish, pay), { added: ['polish'], skipped: [], unreached: ['child', 'go'] }],
    [
      (run, step) => Promise.all([inOrder(draft, pay)(run, step), step('polish')]),
      { added: ['polish'], unreached: [] },
    ],
    [
      inOrder(draft, async (run, step) => (await run.patched('p')) && step('polish'), pay),
      { ...OK, patches: { p: false } },
    ],
    [inOrder(pay), { skipped: ['draft'], added: [] }],
    [
      inOrder(draft, (run) => run.call(child, 2)),
      { mismatched: [{ name: 'child', reason: 'input' }], next: ['go'] },
    ],
    [
      inOrder(draft, (run) => run.call(child, 2, { onMismatch: 'ignore' })),
      { ...OK, unchecked: ['child'] },
    ],
    [
      inOrder(draft, (run) => run.call(child, 1, { name: 'pay' })),
      { mismatched: [{ name: 'pay', reason: 'name' }] },
    ],
    [inOrder(draft, (run) => run.call(child, 1, { name: 'pay', renamedFrom: 'child' })), OK],
    [(run) => run.sleep('draft', 1), { mismatched: [{ name: 'draft', reason: 'type' }] }],
    [
      (run) => run.step('draft', () => '', { result: z.string() }),
      { mismatched: [{ name: 'draft', reason: 'result' }] },
    ],
    [inOrder(draft, () => fail()), { error: { message: 'busy' }, unreached: ['child', 'go'] }],
    [(run) => run.transaction('book', async () => t.effects.push('book')), { added: ['book'] }],
    [
      (run) => run.transaction(async () => t.effects.push('book')),
      { error: { message: expect.stringContaining('without a name') } },
    ],
  ]
  expect(await Promise.all(cases.map(([release]) => t.replay(release)))).toMatchObject(
    cases.map(([, report]) => ({ isCompatible: false, ...report })),
  )
  expect(t.effects).toEqual(['draft', 1])
})

test.each<[string, (options: { timeout?: number }) => Release]>([
  ['waitFor', (options) => (run) => run.waitFor('go', options).catch(() => null)],
  ['receive', (options) => (run) => run.receive('go', ['go'], options)],
])(
  'a replay reports a timeout that an open %s lacks, and a retry applies it',
  { tags: ['slow'] },
  async (_, wait) => {
    await using t = await deploys()
    const release =
      (options = {}): Release =>
      (run, step) =>
        step('draft').then(() => wait(options)(run, step))
    const timed = release({ timeout: 60_000 })
    const mismatch = { isCompatible: false, mismatched: [{ name: 'go', reason: 'timeout' }] }
    await t.run(release())
    expect(await t.replay(timed)).toMatchObject(mismatch)
    await t.mill.jobs.cancel(t.id)
    await t.mill.jobs.retry(t.id, { from: 'go' })
    expect(await t.run(timed)).toBe('pending')
    expect(await t.replay(timed)).toMatchObject(OK)
    expect(await t.replay(release())).toMatchObject(mismatch)
    t.mill.advance('1m')
    expect(await t.run(timed)).toBeNull()
    expect(t.effects).toEqual(['draft'])
  },
)

const dying = inOrder(draft, (run) => run.step('send', () => fail(new GiveUp('no'))))

test(
  'unchanged code is compatible with a job that is new, dead or retried',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    expect(await t.replay(() => fail())).toMatchObject({ ...OK, error: null })
    await t.run(dying)
    expect(await t.replay(dying)).toMatchObject({ ...OK, error: { name: 'StepFailedError' } })
    await t.mill.jobs.retry(t.id)
    expect(await t.replay(dying)).toMatchObject({ ...OK, next: ['send'] })
  },
)

test(
  'a replay reports a handler that hangs and an input that no longer parses, and rejects unknown jobs',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.run(inOrder(draft))
    const handlers = defineHandlers().handle(flow, () => new Promise(() => undefined))
    expect(await replayJob(t.mill, t.id, { handlers, timeout: 10 })).toMatchObject({
      isCompatible: false,
      error: { name: 'RunTimeoutError' },
    })
    const stricter = defineHandlers().handle(defineJob('flow', { input: z.string() }), () => fail())
    expect(await replayJob(t.mill, t.id, { handlers: stricter })).toMatchObject({
      isCompatible: false,
      error: { name: 'InvalidInputError' },
    })
    await expect(replayJob(t.mill, '0'.repeat(26), { handlers })).rejects.toThrow(UnknownJobError)
    await expect(replayJob(t.mill, t.id, { handlers: [] })).rejects.toThrow(UnknownKindError)
  },
)

test(
  'a role that can only read replays a handler that would write',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, (run) => run.waitFor('go'))
    await untilSuspended(t.sql, id)
    const url = new URL(t.url)
    url.searchParams.set('options', '-c role=pg_read_all_data')
    const problems: unknown[] = []
    const note = (...parts: unknown[]): void => void problems.push(parts)
    await using reader = await open(url.href, {
      schema: t.schema,
      logger: { debug() {}, info() {}, warn: note, error: note },
    })
    await expect(reader.enqueue(child, 1)).rejects.toThrow('permission denied')
    const kind = defineJob('flow', {
      carry: 0,
      output: typed<string>(),
      signals: { go: typed<unknown>() },
    })
    const handlers = defineHandlers().handle(kind, async (_, run) => {
      run.log('a line')
      run.progress(1)
      run.emit('a chunk')
      await run.patched('p')
      run.carry += 1
      await run.checkpoint()
      await run.waitFor('go')
    })
    const reports = []
    for await (const job of reader.jobs.list({ kind: 'flow', state: ['pending', 'running'] }))
      reports.push(await replayJob(reader, job.id, { handlers }))
    await reader.close()
    expect(reports).toMatchObject([{ ...OK, id, next: ['go'] }])
    expect(problems).toEqual([])
  },
)
