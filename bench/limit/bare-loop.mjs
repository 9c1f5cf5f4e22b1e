// The limit: the statements of the built package in bare loops, with nothing of Millrace around
// them. No leases are renewed, nothing is retried, no slots are counted and no events published. The
// difference to a worker and a producer is the cost of their code.
import { migrations } from 'millrace'
import { Client } from 'pg'
import { monotonicFactory } from 'ulid'
// Internal modules of the package, so that these are exactly its current statements.
import {
  bind,
  claimJobs,
  probeParams,
  completeAlikeRuns,
  enqueueAlikeJobs,
  enqueueJob,
  KEEP_MEMORY,
  namespace,
  PLAN_SETTINGS,
  SEPARATOR,
} from '../../dist/internals.js'

const ulid = monotonicFactory()
const NAMESPACE = namespace()
const KIND = 'noop'
const QUEUE = 'default'
const LEVEL = 5
const LEASE_MS = 60_000
const OPTIONS = '{"failures":50,"backoff":{"capMs":600000}}'
const ALIKE = {
  kind: KIND,
  queue: QUEUE,
  priority: LEVEL,
  options: OPTIONS,
  lease_ms: LEASE_MS,
  expires_at: null,
}
const USUAL = {
  claim: 1,
  idle: 0,
  usual_kind: KIND,
  usual_queue: QUEUE,
  usual_priority: LEVEL,
  usual_lease_ms: LEASE_MS,
  usual_options: OPTIONS,
}
const KEEP_MS = 7 * 24 * 3_600_000
const WORKER = 'bare-loop'
const CLAIM_SIZE = 1_000
const ENQUEUE_SIZE = 1_000
// Runs without a response to their settlement, as many as both connections can have in flight.
const MAX_UNSETTLED = 2_000
const FROM_THE_START = { mark_due: '-infinity', mark_id: '' }
const POLL_MS = 1_000

export async function open({ url }) {
  const tables = migrations(url)
  await tables.up()
  await tables.close()
  const producer = await connect(url)
  const enqueueMany = bulkEnqueue(producer)
  return {
    enqueue: (data) =>
      run(producer, enqueueJob, { ...common(), id: ulid(), payload: JSON.stringify(data) }),
    enqueueMany,
    work: (onJob) => startLoops(url, onJob),
    close: () => producer.end(),
  }
}

async function connect(url) {
  const options = Object.entries(PLAN_SETTINGS).map(([name, value]) => `-c ${name}=${value}`)
  const client = new Client({ connectionString: url, options: options.join(' ') })
  await client.connect()
  return client
}

async function run(client, statement, params) {
  const now = instant()
  const { name, text, values } = bind(statement, { now, due_before: now, ...params }, NAMESPACE)
  const { rows } = await client.query({ name, text, values })
  return rows
}

const instant = () => new Date().toISOString()

function bulkEnqueue(client) {
  return async (list) => {
    let sent = Promise.resolve()
    for (let start = 0; start < list.length; start += ENQUEUE_SIZE) {
      // The next payload is built while the last statement is in flight.
      const params = enqueueParams(list.slice(start, start + ENQUEUE_SIZE))
      await sent
      sent = run(client, enqueueAlikeJobs, params)
    }
    await sent
  }
}

function enqueueParams(list) {
  const ids = `{${list.map(() => ulid()).join(',')}}`
  return { ...common(), ids, payloads: list.map((data) => JSON.stringify(data)).join(SEPARATOR) }
}

/** Due at once, and announced. */
function common() {
  const now = Date.now()
  return { ...ALIKE, due_at: new Date(now).toISOString(), hint: `due ${now} ${QUEUE}` }
}

/** Claims on one connection overlap with settlements on another; a third one listens. */
async function startLoops(url, onJob) {
  const [claims, settles, listener] = await Promise.all([connect(url), connect(url), connect(url)])
  const state = {
    ran: [],
    isStopped: false,
    isClaimed: false,
    wake: () => {},
    onRan: () => {},
    onSettled: () => {},
  }
  listener.on('notification', () => state.wake())
  await listener.query(`listen "${NAMESPACE.channel}"`)
  await claims.query(KEEP_MEMORY.text)
  const claiming = claimLoop(claims, state, onJob)
  const settling = settleLoop(settles, state)
  return async () => {
    state.isStopped = true
    state.wake()
    await claiming
    state.isClaimed = true
    state.onRan()
    await settling
    await Promise.all([claims.end(), settles.end(), listener.end()])
  }
}

async function claimLoop(client, state, onJob) {
  let mark = FROM_THE_START
  while (!state.isStopped) {
    // Created before the claim, so that a notification during it is not missed.
    const woken = nextWakeUp(state)
    const [row] = await run(client, claimJobs, claimParams(mark))
    const ids = row.ids === null ? [] : row.ids.split(',')
    const payloads = row.payloads === null ? [] : row.payloads.split(SEPARATOR)
    for (const payload of payloads) onJob(JSON.parse(payload))
    for (const id of ids) state.ran.push(id)
    state.onRan()
    mark = markAfter(ids, row.due)
    if (ids.length === 0) await woken
    while (state.ran.length > MAX_UNSETTLED) {
      await new Promise((resolve) => {
        state.onSettled = resolve
      })
    }
  }
}

async function settleLoop(client, state) {
  while (!state.isClaimed || state.ran.length > 0) {
    if (state.ran.length === 0) {
      await new Promise((resolve) => {
        state.onRan = resolve
      })
      continue
    }
    const ids = `{${state.ran.splice(0, CLAIM_SIZE).join(',')}}`
    await run(client, completeAlikeRuns, { ids, run: 1, keep_ms: KEEP_MS, worker: WORKER })
    state.onSettled()
  }
}

function nextWakeUp(state) {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, POLL_MS)
    state.wake = () => {
      clearTimeout(timer)
      resolve()
    }
  })
}

/** Only this worker claims, so all jobs before the last one of a full claim are taken. */
function markAfter(ids, due) {
  if (ids.length < CLAIM_SIZE) return FROM_THE_START
  const last = due.split(',').reduce((latest, each) => Math.max(latest, Number(each)), 0)
  return { mark_due: new Date(Math.floor(last / 1_000)).toISOString(), mark_id: '' }
}

function claimParams(mark) {
  const probe = {
    turn: 0,
    queue: QUEUE,
    level: LEVEL,
    kindSet: 0,
    kinds: [KIND],
    ...mark,
    most: CLAIM_SIZE,
    kindSetMax: CLAIM_SIZE,
    queue_most: CLAIM_SIZE,
  }
  return { ...probeParams([probe]), most: CLAIM_SIZE, worker: WORKER, ...USUAL }
}
