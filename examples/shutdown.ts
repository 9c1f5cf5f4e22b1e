import { setTimeout as sleep } from 'node:timers/promises'
import { defineHandlers, defineJob, open, shutdownSignal, typed } from 'millrace'

await using mill = await open()
let written = 0

// #region handler
const report = defineJob('report', {
  input: typed<{ pages: number }>(),
  carry: { page: 0 },
})

const handlers = defineHandlers().handle(report, async ({ pages }, run) => {
  while (run.carry.page < pages) {
    run.signal.throwIfAborted() // releases the job without counting a failure
    await writePage(run.carry.page, run.signal)
    run.carry.page += 1
    await run.checkpoint()
  }
})
// #endregion

const worker = mill.worker({ concurrency: 10, grace: '20s' }).use(handlers)
const working = worker.run({ signal: shutdownSignal() })

const { id } = await mill.enqueue(report, { pages: 30 })
while (pagesWritten() < 3) await sleep(5)

await worker.stop()
await working

const released = await mill.jobs.get(report, id)
console.log(`${released?.state}, run ${released?.run}, ${released?.failures} failures`)

await using next = mill.worker().use(handlers)
await next.start() // continues after the last checkpoint
while ((await mill.jobs.get(id))?.state !== 'completed') await sleep(10)
console.log(`completed after ${pagesWritten()} pages`)

function pagesWritten(): number {
  return written
}

async function writePage(page: number, signal: AbortSignal): Promise<void> {
  await sleep(10, undefined, { signal })
  written = Math.max(written, page + 1)
}
