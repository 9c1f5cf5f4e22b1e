// A simulated year in one embedded directory:
// npm run build && node --expose-gc bench/embedded-year.mjs [--jobs 200000] [--days 364] [--before CHECKOUT]
// With --before, that built checkout runs the first quarter.
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { PGlite } from '@electric-sql/pglite'

const DAY_MS = 86_400_000
const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '200000' },
    days: { type: 'string', default: '364' },
    before: { type: 'string' },
  },
})
const daysPerQuarter = Math.ceil(Number(values.days) / 4)
const jobsPerDay = Math.ceil(Number(values.jobs) / 4 / daysPerQuarter)
if (!Number.isSafeInteger(jobsPerDay) || jobsPerDay < 1 || globalThis.gc === undefined)
  throw new Error('usage: node --expose-gc bench/embedded-year.mjs [--jobs N] [--days N]')

const directory = mkdtempSync(join(tmpdir(), 'millrace-year-'))
const round = (value) => Number(value.toFixed(2))

function cpuMs() {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

function megabytes(folder) {
  const sizes = readdirSync(folder, { recursive: true }).map(
    (name) => statSync(join(folder, name)).size,
  )
  return round(sizes.reduce((sum, size) => sum + size, 0) / 1e6)
}

/** Times the gaps between turns of the event loop, and the statements of maintenance. */
function watchPauses() {
  const seen = { pauseMs: 0, pauseCpuMs: 0, longestStepCpuMs: 0, maintenanceCpuMs: 0 }
  let last = { wall: performance.now(), cpu: cpuMs() }
  const timer = setInterval(() => {
    const now = { wall: performance.now(), cpu: cpuMs() }
    seen.pauseMs = Math.max(seen.pauseMs, now.wall - last.wall)
    seen.pauseCpuMs = Math.max(seen.pauseCpuMs, now.cpu - last.cpu)
    last = now
  }, 1)
  const { query } = PGlite.prototype
  PGlite.prototype.query = async function (text, ...rest) {
    const start = cpuMs()
    const result = await query.call(this, text, ...rest)
    if (/vacuum|^checkpoint|update pg_|wal_insert_lsn/.test(text)) {
      seen.longestStepCpuMs = Math.max(seen.longestStepCpuMs, cpuMs() - start)
      seen.maintenanceCpuMs += cpuMs() - start
    }
    return result
  }
  return () => {
    clearInterval(timer)
    PGlite.prototype.query = query
    return Object.fromEntries(Object.entries(seen).map(([name, ms]) => [name, Math.round(ms)]))
  }
}

/** Of 100 jobs, 80 are plain, 10 have a key, 5 have 10 kB, 2 are workflows, 2 retry once and 1 dies. */
async function openApplication(checkout, now) {
  const library = await import(pathToFileURL(resolve(checkout, 'dist/internals.js')).href)
  const clock = library.manualClock(now)
  const engine = await library.engineFor(directory)
  const mill = await library.connect(engine, library.openSettings({ logger: false }, true), clock)
  const define = (name, options) => library.defineJob(name, { input: library.typed(), ...options })
  const mix = [
    { share: 80, kind: define('plain') },
    { share: 10, kind: define('keyed', { dedup: { key: (text) => text } }) },
    { share: 5, kind: define('large'), bytes: 7_500 },
    { share: 2, kind: define('workflow'), handler: runWorkflow },
    { share: 2, kind: define('flaky'), handler: (_text, run) => run.failures > 0 || fail() },
    { share: 1, kind: define('broken', { retry: { failures: 1 } }), handler: fail },
  ]
  async function runDay() {
    const worker = mill.worker()
    for (const { share, kind, bytes = 100, handler = () => {} } of mix) {
      const length = Math.ceil((jobsPerDay * share) / 100)
      await mill.enqueueMany(
        kind,
        Array.from({ length }, () => randomBytes(bytes).toString('base64')),
      )
      worker.handle(kind, handler)
    }
    // The worker's short timers need a moving clock.
    const ticker = setInterval(() => clock.advance(5), 5)
    await worker.run({ until: 'idle' }).finally(() => clearInterval(ticker))
    clock.leap(DAY_MS)
  }
  return { mill, clock, runDay }
}

async function runWorkflow(text, run) {
  await run.step('charge', () => text)
  await run.sleep('wait', '12h')
  await run.step('ship', () => text)
}

function fail() {
  throw new Error('unavailable')
}

async function runQuarter({ mill, runDay }) {
  const start = { wall: performance.now(), cpu: cpuMs() }
  const stopWatching = watchPauses()
  for (let day = 0; day < daysPerQuarter; day += 1) await runDay()
  const pauses = stopWatching()
  const jobs = jobsPerDay * daysPerQuarter
  globalThis.gc()
  return {
    msPerJob: round((performance.now() - start.wall) / jobs),
    cpuMsPerJob: round((cpuMs() - start.cpu) / jobs),
    directoryMb: megabytes(directory),
    walMb: megabytes(join(directory, 'pg_wal')),
    heapMb: round(process.memoryUsage().heapUsed / 1e6),
    rssMb: round(process.memoryUsage().rss / 1e6),
    ...pauses,
    stored: (await mill.jobs.count()).value,
    pending: (await mill.jobs.count({ state: 'pending' })).value,
  }
}

const current = join(import.meta.dirname, '..')
let application = await openApplication(values.before ?? current, Date.now())
try {
  for (let quarter = 1; quarter <= 4; quarter += 1) {
    if (quarter === 2 && values.before !== undefined) {
      await application.mill.close()
      application = await openApplication(current, application.clock.now())
    }
    process.stdout.write(`${JSON.stringify({ quarter, ...(await runQuarter(application)) })}\n`)
  }
} finally {
  await application.mill.close()
  rmSync(directory, { recursive: true })
}
