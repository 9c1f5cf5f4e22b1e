import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { migrations } from 'millrace'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const page = readFileSync(join(root, 'docs/reference/fleet.md'), 'utf8')
const [clients = '', enqueue = '', work = ''] = [...page.matchAll(/^```ts\n([^]*?)^```/gm)].map(
  ([, code = '']) => code,
)

// What the page assumes: a kind and its handler, which records each order.
const KIND = `
import { defineHandlers, defineJob, typed } from 'millrace'
const invoice = defineJob('invoice', { input: typed<{ order: string }>() })
const handlers = defineHandlers().handle(invoice, async ({ order }, run) => {
  await run.transaction((tx) => tx.query('insert into invoices (order_id) values ($1)', [order]))
})
`

// Without the page's limit, the transactions that wait for the killed server could take all slots.
const LIMITS = `for (const { name } of fleet.list()) {
  const mill = await fleet.get(name)
  await ${/`(mill\.queues\.limit\(.+?)`/.exec(page)?.[1]}
}
`

const WORKER = `${KIND}${clients}${LIMITS}${work}process.exit(0)\n`

// Enqueues for the tenants of both servers until SIGTERM, and retries what failed with the same id.
const PRODUCER = `${KIND}${clients}
import { ulid } from 'ulid'
let isOver = false
process.once('SIGTERM', () => { isOver = true })
async function produce(server: string): Promise<void> {
  const tenant = { server }
  for (let number = 1; !isOver; number += 1) {
    const id = ulid()
    for (;;) {
      try {
        ${enqueue.replaceAll("'4711'", 'id')}
        process.stdout.write(server + ' ' + id + '\\n')
        break
      } catch {
        process.stdout.write(server + ' failed\\n')
        await new Promise((resolve) => setTimeout(resolve, 100))
      }
    }
    await new Promise((resolve) => setTimeout(resolve, 2))
  }
}
await Promise.all([produce('eu'), produce('us')])
process.exit(0)
`

interface Program {
  readonly process: ChildProcess
  readonly lines: () => readonly string[]
  stop(): Promise<void>
}

test('one of two servers is killed: the tenants of the other continue, and no job is lost or duplicated', async () => {
  await using eu = await startServer()
  await using us = await startServer()
  const env = { EU_DATABASE_URL: eu.url(), US_DATABASE_URL: us.url() }
  for (const url of Object.values(env)) {
    await runSql(url, 'create table invoices (order_id text not null)')
    await using tables = migrations(url)
    await tables.up()
  }
  mkdirSync(join(root, 'build'), { recursive: true })
  const folder = mkdtempSync(join(root, 'build', 'servers-'))

  function start(name: string, source: string): Program {
    const path = join(folder, name)
    writeFileSync(path, source)
    const child = spawn(process.execPath, [path], {
      cwd: root,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    let out = ''
    let problems = ''
    child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()))
    child.stderr.on('data', (chunk: Buffer) => (problems += chunk.toString()))
    const ended = once(child, 'close')
    return {
      process: child,
      lines: () => out.split('\n').slice(0, -1),
      async stop() {
        child.kill('SIGTERM')
        const [code] = await ended
        expect({ code, problems: code === 0 ? '' : problems }).toEqual({ code: 0, problems: '' })
      },
    }
  }

  const worker = start('worker.ts', WORKER)
  const producer = start('producer.ts', PRODUCER)
  const enqueued = (server: string): readonly string[] =>
    producer.lines().flatMap((line) => {
      const [of, id = ''] = line.split(' ')
      return of === server && id !== 'failed' ? [id] : []
    })
  try {
    await until(async () => (await invoices(us.url())).length > 100)
    await us.kill()
    await until(() => producer.lines().includes('us failed'))
    const before = (await invoices(eu.url())).length
    await until(async () => (await invoices(eu.url())).length > before + 500)
    await us.start()
    const known = enqueued('us').length
    await until(() => enqueued('us').length > known + 100)
    await producer.stop()

    for (const [server, url] of [
      ['eu', eu.url()],
      ['us', us.url()],
    ] as const) {
      const expected = enqueued(server).toSorted()
      await until(async () => (await invoices(url)).length >= expected.length)
      expect((await invoices(url)).toSorted()).toEqual(expected)
      const states = await runSql(url, 'select distinct state from millrace.all_jobs')
      expect(states).toEqual([{ state: 'completed' }])
    }
    await worker.stop()
  } finally {
    producer.process.kill('SIGKILL')
    worker.process.kill('SIGKILL')
    rmSync(folder, { recursive: true })
  }
})

async function invoices(url: string): Promise<readonly string[]> {
  return (await runSql(url, 'select order_id from invoices')).map((row) => String(row['order_id']))
}
