// A worker over the built package whose run logs two lines and never ends.
import { defineJob, open } from 'millrace'

const { url, schema } = JSON.parse(process.argv[2])
// Exits with its parent.
process.on('disconnect', () => process.exit())

const mill = await open(url, { schema, logger: false })
await mill
  .worker()
  .handle(defineJob('report'), (_input, run) => {
    run.log('opened')
    run.log('reading')
    return new Promise(() => {})
  })
  .start()
