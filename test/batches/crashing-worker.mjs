// A worker over the built package that dies as soon as a batch has the job with input 7.
import { setTimeout as sleep } from 'node:timers/promises'
import { defineJob, open, typed } from 'millrace'

const { url, schema } = JSON.parse(process.argv[2])
// Exits with its parent.
process.on('disconnect', () => process.exit())

const mill = await open(url, { schema, logger: false })
await mill
  .worker()
  .handleMany(
    defineJob('index', { input: typed(), lease: '2s' }),
    async (jobs) => {
      if (jobs.some(({ input }) => input === 7)) process.kill(process.pid, 'SIGKILL')
      await sleep(20)
    },
    { size: 50 },
  )
  .start()
