// A whole process that imports a system, enqueues one job and ends. It imports nothing else, and the tables exist.
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'

const [system, url, library] = process.argv.slice(2)

const peers = createRequire(new URL('../peers/', import.meta.url))
const importPeer = (name) => import(pathToFileURL(peers.resolve(name)).href)

const PROGRAMS = {
  async millrace() {
    const { defineJob, open } = await import(library)
    const mill = await open(url)
    await mill.enqueue(defineJob('noop'))
    await mill.close()
  },
  async 'graphile-worker'() {
    const { makeWorkerUtils } = await importPeer('graphile-worker')
    const utils = await makeWorkerUtils({ connectionString: url })
    await utils.addJob('noop', {})
    await utils.release()
  },
  async 'pg-boss'() {
    const { PgBoss } = await importPeer('pg-boss')
    const producerOnly = { supervise: false, schedule: false, migrate: false }
    const boss = new PgBoss({ connectionString: url, ...producerOnly })
    await boss.start()
    await boss.send('noop', {})
    await boss.stop()
  },
  async bullmq() {
    const [{ Queue }, { Redis }] = await Promise.all([importPeer('bullmq'), importPeer('ioredis')])
    const connection = new Redis(url)
    const queue = new Queue('noop', { connection })
    await queue.add('noop', {})
    await queue.close()
    connection.disconnect()
  },
  async 'bullmq-postgres'() {
    const { createPostgresBackend, Queue } = await importPeer('bullmq')
    const connection = { connectionString: url }
    const queue = new Queue('noop', { connection }, createPostgresBackend)
    await queue.add('noop', {})
    await queue.close()
  },
}

await PROGRAMS[system]()
