import { defineHandlers, defineJob, RetryIn, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { failIf, onTestMill } from './case.ts'
import type { Case, Program } from './case.ts'

const campaign = defineJob('campaign', { carry: { next: 0, text: '' }, output: typed<number>() })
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

const nameIf = (isNamed: boolean, to: number) => (isNamed ? { name: `to ${to}` } : {})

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
    code: 'ambiguous-follow-up',
    title: 'a loop with a carry and varying inputs',
    advice: 'Pass a name',
    program: mailsOf(async (run, isRewritten) => {
      while (run.carry.next < 4) {
        const to = run.carry.next
        await run.enqueue(mail, { to, token: run.number }, nameIf(isRewritten, to))
        failIf(run.number === 1 && to === 2)
        run.carry.next += 1
        await run.checkpoint()
      }
    }),
    right: [0, 1, 2, 3],
  },
  {
    code: 'follow-up-of-failed-run',
    title: 'a loop that advances its carry first',
    advice: 'pass a name',
    program: mailsOf(async (run, isRewritten) => {
      while (run.carry.next < 4) {
        const to = run.carry.next++
        await run.enqueue(mail, { to }, nameIf(isRewritten, to))
        failIf(run.number === 1 && to === 2)
      }
    }),
    right: [0, 1, 2, 3],
  },
  {
    code: 'follow-up-of-failed-run',
    title: 'a receipt for work that fails and is skipped',
    advice: 'move the call after the work',
    program: mailsOf(async (run, isRewritten) => {
      while (run.carry.next < 4) {
        const to = run.carry.next++
        if (!isRewritten) await run.enqueue(mail, { to })
        failIf(to === 2)
        if (isRewritten) await run.enqueue(mail, { to })
      }
    }),
    wrong: [0, 1, 2, 3],
    right: [0, 1, 3],
  },
  ...['Pass a name', 'Keep the carry small'].map((advice): Case => ({
    code: 'large-carry',
    title: 'a loop that fails near its end',
    advice,
    program: mailsOf(async (run, isRewritten) => {
      const isNamed = isRewritten && advice === 'Pass a name'
      if (!isRewritten || isNamed) run.carry.text = 'x'.repeat(500_000)
      for (; run.carry.next < 12; run.carry.next += 1) {
        const to = run.carry.next
        failIf(run.number === 1 && to === 11)
        await run.enqueue(mail, { to }, nameIf(isNamed, to))
      }
    }),
    right: Array.from({ length: 12 }, (_, to) => to),
  })),
  {
    code: 'follow-up-before-wait',
    title: 'a mail that may wait, in a workflow that fails once',
    advice: 'tx.enqueue() in run.transaction(name, fn)',
    program: mailsOf(async (run, isRewritten) => {
      if (isRewritten) await run.transaction('mail', (tx) => tx.enqueue(mail, { to: 0 }))
      else await run.enqueue(mail, { to: 0 })
      await run.sleep('wait', '1m')
      failIf(run.number === 2)
    }),
    right: [0],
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
    title: 'a call that gets a name in a deploy',
    advice: 'renamedFrom',
    program: mailsOf((run, isRewritten) => {
      const named = { name: 'welcome', renamedFrom: isRewritten ? 'mail' : undefined }
      return run.call(mail, { to: 0 }, run.number === 1 ? {} : named)
    }),
    wrong: [0, 0],
    right: [0],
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
