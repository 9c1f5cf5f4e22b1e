import { defineHandlers, defineJob, GiveUp, open, typed } from 'millrace'
import { outputOf } from '../../output/reports.ts'
import { collect } from '../../support/collect.ts'
import type { Operator } from './operator.ts'

// No run is lost on a slow machine, so the counts are exact.
const lease = '10m'
const approval = defineJob('approval', {
  signals: { approved: typed<string>() },
  output: typed<string>(),
  lease,
})
const sign = defineJob('sign', { input: typed<string>(), keep: { dead: '1d' }, lease })
const review = defineJob('review', { lease })

interface Effects {
  drafts: number
  faxes: number
  readonly published: { readonly key: string; readonly by: string }[]
}

/** A dead workflow meets retention, a deploy, a retry, and a retry from its first step. */
export async function reviseApproval(operator: Operator, schema: string): Promise<void> {
  const { pool, log, until, signal } = operator
  function compare(subject: string, actual: unknown, expected: unknown): void {
    log.emit({ what: 'revised', subject, actual: String(actual), expected: String(expected) })
  }
  const effects: Effects = { drafts: 0, faxes: 0, published: [] }
  await using mill = await open(pool, { schema, migrate: 'auto', logger: false })
  const { id } = await mill.enqueue(approval)
  const approve = (by: string) => mill.signal(approval, id, 'approved', by, { id: by })
  const oldWorker = mill.worker().use(handlersOf(effects, 'release'))
  await oldWorker.start()
  await approve('first')
  await mill.jobs.wait(id, { signal })
  await oldWorker.stop()
  compare('faxes', effects.faxes, 1)

  // Two days pass. A worker applies retention when it starts.
  await pool.query(`update ${schema}.finished set prune_at = prune_at - interval '2 days'`)
  await mill.worker().use(handlersOf(effects)).start()
  await until(async () => (await collect(mill.jobs.list({ kind: sign }))).length < 2)
  await mill.jobs.retry(id)
  await mill.jobs.wait(id, { signal })
  compare('chunks', await outputOf(mill, id), ['title', 'body'])
  compare('keys of a failed step', new Set(effects.published.map(({ key }) => key)).size, 1)

  await mill.jobs.retry(id, { from: 'draft', discardSignals: true })
  await approve('first')
  await approve('second')
  await mill.jobs.wait(id, { signal })
  compare('faxes after the retries', effects.faxes, 1)
  compare('approval of the new draft', effects.published.at(-1)?.by, 'second')
  compare('retried reviews of the old draft', (await mill.jobs.retry({ kind: review })).applied, 0)
}

function handlersOf(effects: Effects, renamedFrom?: string) {
  return defineHandlers()
    .handle(review, reject)
    .handle(sign, async (signer, run) => {
      if (signer !== 'owner') reject()
      await run.step('fax', () => (effects.faxes += 1), { atMostOnce: true })
      return run.restart('deputy')
    })
    .handle(approval, async (_input, run) => {
      const draft = await run.step('draft', () => (effects.drafts += 1))
      void run.sleep('deadline', '30d')
      run.emit('title')
      await run.step('body', () => run.emit('body'))
      if (draft === 1) await run.callMany(review, [undefined], { settled: true })
      await run.callMany(sign, ['owner', `author ${draft}`], { settled: true })
      const by = await run.waitFor('approved')
      function publish(key: string): void {
        effects.published.push({ key, by })
        reject()
      }
      await run.step('publish', publish, { renamedFrom })
    })
}

function reject(): never {
  throw new GiveUp('rejected')
}
