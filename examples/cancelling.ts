import { setTimeout as sleep } from 'node:timers/promises'
import { defineJob, open, typed } from 'millrace'

const report = defineJob('report', { input: typed<{ pages: number }>() })

async function renderPage(page: number, signal: AbortSignal): Promise<string> {
  return sleep(1, `page ${page}`, { signal })
}

// Logging is off, because a forced cancellation logs a warning.
await using mill = await open('memory:', { logger: false })

// #region handler
const worker = mill.worker().handle(report, async ({ pages }, run) => {
  for (let page = 1; page <= pages; page += 1) {
    run.signal.throwIfAborted()
    await renderPage(page, run.signal)
  }
})
await worker.start()
// #endregion

const { id } = await mill.enqueue(report, { pages: 1_000_000 })
while ((await mill.jobs.get(id))?.state !== 'running') await sleep(1)

// #region force
await mill.jobs.cancel(id, { force: true, why: 'the handler hangs' })
// #endregion

// #region wait
const job = await mill.jobs.wait(report, id, { timeout: '30s' })
if (job.state === 'cancelled') console.log(`Cancelled: ${job.why}`)
// #endregion

await mill.enqueueMany(report, [{ pages: 1 }, { pages: 2 }], { delay: '1h' })

// #region filter
const filter = { kind: report, state: 'pending' } as const

const { matched } = await mill.jobs.cancel(filter, { dryRun: true })
if (matched > 0) {
  const { applied } = await mill.jobs.cancel(filter, { limit: matched, by: 'ada' })
  console.log(`Cancelled ${applied} of ${matched} jobs`)
}
// #endregion

// #region reschedule
const later = await mill.enqueue(report, { pages: 3 }, { delay: '1d' })

await mill.jobs.reschedule(later.id, { delay: '2h', priority: 'low' })
await mill.jobs.reschedule(later.id, { delay: 0 }) // run it now
// #endregion

console.log((await mill.jobs.wait(later.id)).state) // completed
