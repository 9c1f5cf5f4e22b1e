// A worker over the built package. It prints its calls, and kills itself at the given place.
import { writeSync } from 'node:fs'
import { open } from 'millrace'
import { createOrderHandlers } from '../testing/crash/order-handlers.ts'

const { url, schema, table, killAt } = JSON.parse(process.argv[2] ?? '')

const handlers = createOrderHandlers({
  table,
  call: async (call) => void writeSync(1, `${JSON.stringify(call)}\n`),
  reach(place) {
    if (place === killAt) process.kill(process.pid, 'SIGKILL')
  },
})
await using mill = await open(url, { schema, logger: false })
await mill.worker().use(handlers).run({ until: 'idle' })
