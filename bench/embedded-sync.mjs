// What syncing costs an embedded directory:
// npm run build && node bench/embedded-sync.mjs [--flush-ms 5] [--before CHECKOUT] [--idle]
// With --before, that built checkout runs too. With --idle, it only counts the syncs of an idle minute.
import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'

const THREAD_POOL_SIZE = 4
const { values } = parseArgs({
  options: {
    'flush-ms': { type: 'string', default: '0' },
    before: { type: 'string' },
    idle: { type: 'boolean', default: false },
    variant: { type: 'string' },
  },
})
const flushMs = Number(values['flush-ms'])
if (!(flushMs >= 0)) throw new Error('--flush-ms must be a number, at least 0')

const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1]
const print = (result) => process.stdout.write(`${JSON.stringify(result)}\n`)
let syncs = 0

/** Counts syncs. With --flush-ms, a pause replaces each, and only those of Node's thread pool overlap. */
function interceptSyncs() {
  for (const name of ['fsyncSync', 'fdatasyncSync']) {
    const sync = fs[name]
    fs[name] = (descriptor) => {
      syncs += 1
      if (flushMs === 0) sync(descriptor)
      else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, flushMs)
    }
  }
  const threads = Array.from({ length: THREAD_POOL_SIZE }, () => Promise.resolve())
  function pause() {
    threads.push(threads.shift().then(() => sleep(flushMs)))
    return threads.at(-1)
  }
  const { open } = fs.promises
  fs.promises.open = async (...args) => {
    const file = await open(...args)
    const sync = flushMs === 0 ? file.sync.bind(file) : pause
    return Object.assign(file, { sync: () => sync().then(() => void (syncs += 1)) })
  }
  syncBuiltinESMExports()
}

async function time(name, work) {
  syncs = 0
  const start = performance.now()
  await work()
  return { [`${name}Ms`]: Number((performance.now() - start).toFixed(1)), [`${name}Syncs`]: syncs }
}

function medians(results) {
  const keys = Object.keys(results[0])
  return Object.fromEntries(keys.map((key) => [key, median(results.map((each) => each[key]))]))
}

async function countIdleSyncs(worker) {
  await worker.start()
  await sleep(5_000)
  syncs = 0
  await sleep(60_000)
  return { idleSyncs: syncs }
}

async function measure({ checkout, options }) {
  interceptSyncs()
  const { open, defineJob, typed } = await import(
    pathToFileURL(resolve(checkout, 'dist/index.js')).href
  )
  const kind = defineJob('job', { input: typed() })
  const directory = fs.mkdtempSync(join(tmpdir(), 'millrace-sync-'))
  let mill
  const timeOpen = (name) => time(name, async () => (mill = await open(directory, options)))
  try {
    const firstOpen = await timeOpen('firstOpen')
    const worker = mill.worker().handle(kind, () => {})
    if (values.idle) return await countIdleSyncs(worker)
    const enqueues = []
    while (enqueues.length < 200) enqueues.push(await time('enqueue', () => mill.enqueue(kind, 0)))
    await mill.enqueueMany(
      kind,
      Array.from({ length: 1_800 }, () => 0),
    )
    const drain = await time('drain', () => worker.run({ until: 'idle' }))
    await mill.close()
    return { ...firstOpen, ...medians(enqueues), ...drain, ...(await timeOpen('reopen')) }
  } finally {
    await mill?.close()
    fs.rmSync(directory, { recursive: true })
  }
}

function measureInChild(variant) {
  const args = [...process.argv.slice(1), '--variant', JSON.stringify(variant)]
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
}

function compare() {
  const checkout = join(import.meta.dirname, '..')
  const variants = [
    { name: 'default', checkout },
    { name: 'durable: false', checkout, options: { durable: false } },
    ...(values.before === undefined ? [] : [{ name: 'before', checkout: values.before }]),
  ]
  const rounds = Array.from({ length: values.idle ? 1 : 3 }, () => variants.map(measureInChild))
  for (const [index, { name }] of variants.entries()) {
    print({ name, ...medians(rounds.map((round) => round[index])) })
  }
}

if (values.variant === undefined) compare()
else print(await measure(JSON.parse(values.variant)))
