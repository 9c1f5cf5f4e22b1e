// A worker for limit-deploys.long.test.ts. It prints when each run starts and ends.
import { setTimeout as sleep } from 'node:timers/promises'
import { defineJob, open, shutdownSignal } from 'millrace'

const { url, schema, concurrency } = JSON.parse(process.argv[2])
const mill = await open(url, { schema, logger: false })
const call = defineJob('call', { queue: 'api', limits: { concurrency } })
const now = () => Number(process.hrtime.bigint()) / 1e6
await mill
  .worker({ concurrency: 4 })
  .handle(call, async () => {
    const start = now()
    await sleep(100)
    process.stdout.write(`${start} ${now()}\n`)
  })
  .run({ signal: shutdownSignal() })
await mill.close()
