// What a task of the production cases gets from child.mjs: clients of one system, and their cost.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { createObserver } from './observer.mjs'
import { resetPeak, socketUsage, watchSockets } from './sockets.mjs'

/**
 * @typedef {{ name: string, queue?: string, cap?: number, isKeyed?: boolean, keyMode?: KeyMode, isDelayed?: boolean, isGrouped?: boolean, limits?: object, batchSize?: number }} Kind
 *   A keyed kind takes its key from `data.key`. The jobs of a delayed kind are due in a day. A grouped
 *   kind takes its group from `data.group`. `limits` has Millrace's form. With `batchSize`, `onJob` gets an array.
 * @typedef {'default' | 'keep' | 'replace' | 'debounce' | 'live' | 'record' | 'throttle'} KeyMode
 *   What a key does in `enqueueIn`. bench/README.md has each system's equivalent.
 * @typedef {(data: object, transaction: (work: (tx: { query: Function }) => Promise<unknown>) => Promise<unknown>, run?: object) => unknown} OnJob
 *
 * @typedef {object} Client
 * @property {(kinds: Kind[]) => Promise<unknown>} install Creates the tables and the queues.
 * @property {(kind: Kind, data: object) => Promise<unknown>} enqueue
 * @property {(tx: import('pg').Client, kind: Kind, data: object) => Promise<unknown>} [enqueueIn] In the caller's transaction.
 * @property {(kind: Kind, list: object[]) => Promise<unknown>} enqueueMany
 * @property {(kind: Kind, data: object) => Promise<unknown>} [schedule] Daily, named `data.key`.
 * @property {(options: { kinds: Kind[], concurrency: number, hasBacklog?: boolean, isTransactional?: boolean, hasPool?: boolean }, onJob: OnJob) => Promise<void>} work
 * @property {() => Promise<unknown>} close Also stops the worker.
 *
 * @typedef {(url: string, options: { build: string, connections?: number, poolSize?: number, isPolling?: boolean, isProducer?: boolean, isInstalled?: boolean, listenUrl?: string, openOptions?: object }) => Promise<Client>} Connect
 */

const REMOTE = new URL('remote-process.mjs', import.meta.url)
const NO_USAGE = { bytes: 0, roundTrips: 0, peak: 0, nodeMs: 0 }

/** `url` may lead through a proxy or a pooler; `directUrl` does not. */
export async function open({ url, options }) {
  const { directUrl, system: module, build, isPolling, redisUrl } = options
  const clientOptions = { build, isPolling, redisUrl }
  const observer = await createObserver(directUrl)
  const system = await import(module)
  watchSockets()
  const clients = []
  const remotes = []
  let rowsBefore = 0
  function killRemotes() {
    for (const remote of remotes.splice(0)) remote.kill('SIGKILL')
  }
  // A frozen process does not notice that its parent has gone.
  process.on('exit', killRemotes)

  async function usage(producer) {
    const remote = (await producer?.request('usage')) ?? NO_USAGE
    const statements = await observer.statements()
    // Read last, so that it is from the same instant as the count of jobs.
    const own = socketUsage()
    return {
      statements,
      bytes: own.bytes + remote.bytes,
      roundTrips: own.roundTrips + remote.roundTrips,
      peak: own.peak + remote.peak,
      remoteMs: remote.nodeMs,
    }
  }

  async function closeClients() {
    killRemotes()
    await Promise.all(clients.splice(0).map((client) => client.close()))
  }

  return {
    url,
    build,
    system,
    observer,
    /** Installs the system, and lets `seed` fill it. None of that is counted. */
    async prepare(kinds, seed = async () => {}) {
      const client = await system.connect(directUrl, { ...clientOptions, isProducer: true })
      await client.install(kinds)
      await seed(client)
      await client.close()
      rowsBefore = await observer.rowsRead()
      resetPeak()
    },
    async connect(more) {
      const listenUrl = options.hasListenUrl ? directUrl : undefined
      const client = await system.connect(url, { ...clientOptions, listenUrl, ...more })
      clients.push(client)
      return client
    },
    startRemote() {
      const remote = fork(REMOTE, [JSON.stringify({ url, system: module, clientOptions })])
      remotes.push(remote)
      remote.on('exit', (code) => {
        if (remotes.includes(remote)) throw new Error(`the remote process ended with code ${code}`)
      })
      return {
        async request(name, values) {
          remote.send({ name, options: values })
          return (await once(remote, 'message'))[0]
        },
        freeze: () => remote.kill('SIGSTOP'),
      }
    },
    /**
     * Measures `work`, which returns the figures of the case, and then closes all clients. `count` says
     * how many jobs there were so far, the warm-up included.
     */
    async measure({ measured, count, producer }, work) {
      const before = await usage(producer)
      const jobsBefore = count()
      await measured.begin()
      const figures = await work()
      const after = await usage(producer)
      const jobs = count() - jobsBefore
      await measured.end()
      await closeClients()
      return {
        ...figures,
        jobs,
        statementsTotal: after.statements - before.statements,
        bytesTotal: after.bytes - before.bytes,
        roundTripsTotal: after.roundTrips - before.roundTrips,
        remoteMs: after.remoteMs - before.remoteMs,
        connections: after.peak,
        rows: count() === 0 ? null : ((await observer.rowsRead()) - rowsBefore) / count(),
      }
    },
    async close() {
      await closeClients()
      await observer.close()
    },
  }
}
