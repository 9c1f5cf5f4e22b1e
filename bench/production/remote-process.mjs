// A second process of a task: its producer, or workers that it will freeze. It responds to each request
// with what it has used so far.
import { atRate, now } from './load.mjs'
import { socketUsage, watchSockets } from './sockets.mjs'

const { url, system, clientOptions } = JSON.parse(process.argv[2])
process.on('disconnect', () => process.exit())
watchSockets()
const loaded = import(system)
let producer

async function connect(options) {
  return (await loaded).connect(url, { ...clientOptions, ...options })
}

const requests = {
  async produce({ kinds, isWarmUp = false, ...rate }) {
    producer ??= await connect({ isProducer: true })
    await atRate(rate, (number) =>
      producer.enqueue(kinds[number % kinds.length], { isWarmUp, at: now() }),
    )
  },
  async work(options) {
    await (await connect()).work(options, () => {})
  },
  usage: async () => {},
}

async function respond({ name, options }) {
  await requests[name](options)
  const { user, system: kernel } = process.cpuUsage()
  process.send({ ...socketUsage(), nodeMs: (user + kernel) / 1_000 })
}

// A rejection ends the process, and the task fails with it.
process.on('message', (request) => void respond(request))
