// A worker of the limited queue `api`, over the built package. It sends itself a signal at one point of its work:
// `sent <statement>`, `done <statement>` or `run`.
import { subscribe } from 'node:diagnostics_channel'
import { defineJob, open, RateLimited, shutdownSignal, typed } from 'millrace'

const { url, schema, point, signal } = JSON.parse(process.argv[2])
const pattern = new RegExp(point)
let hasSignalled = false
// The first claim only prepares the statement.
const ignored = new Set(['sent claim_limited_jobs', 'done claim_limited_jobs'])

function reach(name) {
  if (ignored.delete(name) || hasSignalled || !pattern.test(name)) return
  hasSignalled = true
  process.kill(process.pid, signal)
}

subscribe('tracing:millrace:statement:start', ({ statement }) =>
  setImmediate(reach, `sent ${statement}`),
)
subscribe('tracing:millrace:statement:asyncStart', ({ statement }) => reach(`done ${statement}`))

const mill = await open(url, { schema, logger: false })
await mill
  .worker({ concurrency: 200 })
  .handle(defineJob('call', { input: typed(), queue: 'api' }), (input) => {
    reach('run')
    if (input === 'refused') throw new RateLimited('3s')
  })
  .run({ signal: shutdownSignal() })
await mill.close()
