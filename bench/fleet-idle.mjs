// The worker process of `npm run bench -- fleet`. It waits for its parent at both ends of the window.
import { tracingChannel } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'

// Idle connections close, and the first polls after the start pass.
const WARM_UP_MS = 35_000
const START_TIMEOUT_MS = 600_000
const JOBS = 20

const { entry, database, schemas, seconds } = JSON.parse(process.argv[2])
const { defineJob, openFleet, typed } = await import(entry)

async function until(what, isDone) {
  const deadline = performance.now() + START_TIMEOUT_MS
  while (!isDone()) {
    if (performance.now() > deadline) throw new Error(`timed out waiting for ${what}`)
    await pause(100)
  }
}

async function report(figures) {
  process.send(figures)
  await once(process, 'message')
}

let statements = 0
const cleaned = new Set()
tracingChannel('millrace:statement').start.subscribe(({ statement, origin }) => {
  statements += 1
  if (statement === 'trim_journal') cleaned.add(origin.member)
})
process.on('disconnect', () => process.exit())

const members = Object.fromEntries(schemas.map((schema) => [schema, { database, schema }]))
const fleet = await openFleet({ members, startCheck: 'version' })
const ping = defineJob('ping', { input: typed() })
const waits = []
await fleet
  .worker()
  .handle(ping, (sentAt) => void waits.push(performance.now() - sentAt))
  .start()
await until('the first cleanup of each member', () => cleaned.size === schemas.length)
await pause(WARM_UP_MS)

await report({})
statements = 0
const before = process.cpuUsage()
await pause(seconds * 1_000)
const { user, system } = process.cpuUsage(before)
globalThis.gc()
await report({ statements, cpuMs: (user + system) / 1_000, ...process.memoryUsage() })

for (let job = 0; job < JOBS; job += 1) {
  const mill = await fleet.get(schemas[Math.floor((job * schemas.length) / JOBS)])
  await mill.enqueue(ping, performance.now())
  await pause(250)
}
await until('the jobs', () => waits.length >= JOBS)
await fleet.close()
await report({ waits })
