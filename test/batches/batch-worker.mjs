// A worker over the built package whose batches never end. It sends its parent the size of each.
import { defineJob, open, typed } from 'millrace'

const { url, schema } = JSON.parse(process.argv[2])
// Exits with its parent.
process.on('disconnect', () => process.exit())

const mill = await open(url, { schema, logger: false })
await mill
  .worker()
  .handleMany(
    defineJob('index', { input: typed() }),
    (jobs) => new Promise(() => process.send(jobs.length)),
    { size: 8, within: '1m' },
  )
  .start()
