import { defineHandlers, defineJob, RetryIn, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { failIf, onTestMill } from './case.ts'
import type { Case, Program } from './case.ts'

const campaign = defineJob('campaign', { carry: { next: 0 }, output: typed<number>() })
const mail = defineJob('mail', { input: typed<{ to: number; token?: number }>() })

type Handler = (
  run: Run<typeof campaign>,
  isRewritten: boolean,
  sent: unknown[],
) => Promise<unknown>

/** The result has the recipients of all mails, and whatever the handler adds. */
function mailsOf(handler: Handler): Program {
  return onTestMill(async (mill, isRewritten) => {
    const sent: number[] = []
    const handlers = defineHandlers()
      .handle(campaign, async (_, run) => void (await handler(run, isRewritten, sent)))
      .handle(mail, ({ to }) => void sent.push(to))
    await mill.enqueue(campaign)
    await mill.drain(handlers, { for: '1h' })
    return sent.toSorted((a, b) => a - b)
  })
}

/** Returns the versions that a receiver applies, when its first response is lost. */
function syncedVersions(isEdited: boolean): Program {
  const save = defineJob('save')
  const sync = defineJob('sync', { dedup: { key: 'a', scope: 'live', rerun: true }, merge: 'keep' })
  return onTestMill(async (mill, isRewritten) => {
    const applied = new Map<string, number>()
    let version = 1
    const handlers = defineHandlers()
      .handle(sync, (_, run) => {
        const key = isRewritten ? `a/${version}` : run.inputId
        if (!applied.has(key)) applied.set(key, version)
        if (run.number === 1) throw new RetryIn('1m')
      })
      .handle(save, async () => {
        if (isEdited) version = 2
        await mill.enqueue(sync)
      })
    await mill.enqueue(sync)
    await mill.enqueue(save, undefined, { delay: '30s' })
    await mill.drain(handlers, { for: '1h' })
    return [...applied.values()]
  })
}

export const HANDLER_CASES: readonly Case[] = [
  {
    code: 'input-id-with-keep',
    title: 'a row that changes during the backoff',
    advice: "the row's id and version",
    program: syncedVersions(true),
    wrong: [1],
    right: [1, 2],
  },
  {
    code: 'input-id-with-keep',
    title: 'a row that stays unchanged',
    advice: "the row's id and version",
    program: syncedVersions(false),
    right: [1],
  },
  {
    code: 'missing-await',
    title: 'a sleep',
    advice: 'await',
    program: mailsOf(async (run, isRewritten, sent) => {
      const sleep = run.sleep('wait', '1m')
      if (isRewritten) await sleep
      sent.push(run.number === 1 ? 'early' : 'on time')
    }),
    wrong: ['early'],
    right: ['on time'],
  },
  {
    code: 'call-mismatch',
    title: 'an input that varies between runs',
    advice: "onMismatch: 'ignore'",
    program: mailsOf((run, isRewritten) =>
      run.call(mail, { to: 0, token: run.number }, isRewritten ? { onMismatch: 'ignore' } : {}),
    ),
    right: [0],
  },
  {
    code: 'unknown-patch',
    title: 'a second run on an old worker',
    advice: 'Deploy the patch',
    program: mailsOf(async (run, isRewritten, sent) => {
      const isNew = (isRewritten || run.number === 1) && (await run.patched('provider'))
      await run.step(isNew ? 'new send' : 'send', () => sent.push(0))
      await run.sleep('wait', '1m')
    }),
    wrong: [0, 0],
    right: [0],
  },
  {
    code: 'lost-data',
    title: 'a URL in the result of a step',
    advice: 'Use url.href',
    program: mailsOf(async (run, isRewritten, sent) => {
      const url = new URL('https://example.com/')
      const link = await run.step('link', (): unknown => (isRewritten ? url.href : url))
      failIf(run.number === 1)
      sent.push(link)
    }),
    right: ['https://example.com/'],
  },
  {
    code: 'emit-after-run',
    title: 'a chunk after the final transaction',
    advice: 'before the handler or its run.transaction() returns',
    program: onTestMill(async (mill, isRewritten) => {
      const { id } = await mill.enqueue(campaign)
      const handlers = defineHandlers().handle(campaign, async (_, run) => {
        if (isRewritten) run.emit(1)
        await run.transaction(async () => {})
        if (!isRewritten) run.emit(1)
      })
      await mill.drain(handlers)
      const chunks: number[] = []
      for await (const event of mill.jobs.follow(campaign, id))
        if (event.type === 'data') chunks.push(event.data)
      return chunks
    }),
    wrong: [],
    right: [1],
  },
]
