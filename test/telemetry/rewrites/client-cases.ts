import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import { failIf, onTestMill } from './case.ts'
import type { Case } from './case.ts'

const RERUN = { key: 'a', scope: 'live', rerun: true } as const
const mail = defineJob('mail', { input: typed<number>() })
const sendMails = defineHandlers().handle(mail, () => {})

export const CLIENT_CASES: readonly Case[] = [
  {
    code: 'signal-to-other-kind',
    title: 'a workflow of the former kind',
    advice: "Pass the job's own kind",
    program: onTestMill(async (mill, isRewritten) => {
      const signals = { decided: typed<boolean>() }
      const former = defineJob('review', { signals })
      const current = defineJob('review-v2', { signals })
      const { id } = await mill.enqueue(former)
      const isFormer = isRewritten && (await mill.jobs.get(id))?.kind === former.name
      return (await mill.signal(isFormer ? former : current, id, 'decided', true)).applied
    }),
    wrong: 0,
    right: 1,
  },
  ...['pause', 'retry'].map((wait): Case => ({
    code: 'progress-erased',
    title: `a change to a copied page during a ${wait}`,
    advice: "merge: 'keep' and dedup: { key, scope: 'live', rerun: true }",
    program: onTestMill(async (mill, isRewritten) => {
      const sync = defineJob('sync', {
        carry: { page: 0 },
        retry: { backoff: { type: 'fixed', base: '10m' } },
        dedup: isRewritten ? RERUN : 'a',
        merge: isRewritten ? 'keep' : undefined,
      })
      let revision = 1
      const copy: number[] = []
      const handlers = defineHandlers().handle(sync, (_, run) => {
        copy[run.carry.page++] = revision
        if (run.carry.page === 2) return undefined
        failIf(wait === 'retry')
        return run.pause({ for: '10m' })
      })
      await mill.enqueue(sync)
      await mill.drain(handlers, { for: '1m' })
      revision = 2
      await mill.enqueue(sync)
      await mill.drain(handlers, { for: '1h' })
      return copy
    }),
    right: [2, 2],
  })),
  {
    code: 'retry-of-older-workflow',
    title: 'a document that was updated after an outage',
    advice: 'by id',
    program: onTestMill(async (mill, isRewritten) => {
      const index = defineJob('index', {
        input: typed<[string, number]>(),
        dedup: { key: ([key]) => key, scope: 'pending' },
        merge: 'keep',
        retry: { failures: 1 },
      })
      const stored: Record<string, number> = {}
      let isDown = true
      const handlers = defineHandlers().handle(index, async ([key, revision], run) => {
        await run.step('embed', () => null)
        failIf(isDown)
        stored[key] = revision
      })
      await mill.enqueue(index, ['a', 1])
      const needed = await mill.enqueue(index, ['b', 1])
      await mill.drain(handlers)
      isDown = false
      await mill.enqueue(index, ['a', 2])
      await mill.drain(handlers)
      await mill.jobs.retry(isRewritten ? needed.id : { state: 'dead' })
      await mill.drain(handlers)
      return stored
    }),
    wrong: { a: 1, b: 1 },
    right: { a: 2, b: 1 },
  },
  {
    code: 'expires-before-due',
    title: 'a delayed job',
    advice: 'Pass a later Date',
    program: onTestMill(async (mill, isRewritten) => {
      const { id } = await mill.enqueue(mail, 1, {
        delay: '2m',
        expires: new Date(mill.now.getTime() + (isRewritten ? 180_000 : 60_000)),
      })
      await mill.drain(sendMails, { for: '5m' })
      return (await mill.jobs.get(id))?.state
    }),
    wrong: 'dead',
    right: 'completed',
  },
  {
    code: 'ineffective-option',
    title: 'a duplicate that should postpone its job',
    advice: 'Remove one of the two',
    program: onTestMill(async (mill, isRewritten) => {
      const merge = isRewritten ? undefined : 'keep'
      const remind = defineJob('remind', { dedup: { key: 'a', due: 'new' }, merge })
      const { id } = await mill.enqueue(remind, undefined, { delay: '1m' })
      await mill.enqueue(remind, undefined, { at: new Date('2100') })
      await mill.drain(
        defineHandlers().handle(remind, () => {}),
        { for: '5m' },
      )
      return (await mill.jobs.get(id))?.state
    }),
    wrong: 'completed',
    right: 'pending',
  },
  {
    code: 'ineffective-filter',
    title: 'a wildcard for all queues',
    advice: 'leave',
    program: onTestMill(async (mill, isRewritten) => {
      await mill.enqueue(mail, 1)
      return (await mill.jobs.count(isRewritten ? {} : { queue: '*' })).value
    }),
    wrong: 0,
    right: 1,
  },
]
