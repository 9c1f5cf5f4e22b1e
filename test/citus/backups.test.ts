import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  defineStream,
  diagnose,
  migrations,
  open,
  typed,
} from '../../src/index.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { distributedNamespace, move } from './distributed.ts'
import { citusInstallation } from './installation.ts'
import { eventually } from './two-phase-shop.ts'

const page = readFileSync(new URL('../../docs/reference/citus.md', import.meta.url), 'utf8')
const dumpAndLoad = /^pg_dump .*?^psql .*?$/ms.exec(page)?.[0] ?? 'false'
const review = defineJob('review', { result: typed<string>(), signals: { go: typed<string>() } })
const mail = defineOutbox('mail', {
  message: typed<number>(),
  key: () => 'key',
  onDead: 'continue',
})
const clicks = defineStream('clicks', { data: typed<number>() })
const cwd = mkdtempSync(join(tmpdir(), 'millrace-dump-'))
let cluster: Cluster
let reviewId: string

function shell(script: string, variables: Record<string, string> = {}) {
  const PATH = `${join(citusInstallation(), 'bin')}:${process.env['PATH']}`
  return promisify(execFile)('sh', ['-ec', script], {
    cwd,
    env: { ...process.env, ...variables, PATH },
  })
}

async function createDatabase(name: string): Promise<string> {
  await cluster.coordinator.sql(`create database ${name}`)
  return cluster.coordinator.url(name)
}

beforeAll(async () => {
  cluster = await startCluster()
  await distributedNamespace(cluster, 'millrace')
  await using mill = await open(cluster.coordinator.url(), { logger: false })
  reviewId = (await mill.enqueue(review)).id
  for (const number of [1, 2]) {
    await move(cluster, 'millrace')
    await mill.send(mail, number)
    await mill.publish(clicks, number)
  }
  await mill
    .worker()
    .handle(
      review,
      async (_, run) => `${await run.step('first', () => 'source')} ${await run.waitFor('go')}`,
    )
    .start()
  await until(async () => (await cluster.coordinator.sql('select from millrace.steps')).length)
  await until(async () => (await mill.jobs.get(reviewId))?.state === 'pending')
})
afterAll(async () => {
  rmSync(cwd, { recursive: true })
  await cluster.close()
})

/** Copies as the manual says, and finishes the work on the target. */
async function continueOn(target: string, source: string, distribute = false) {
  await using tables = migrations(target)
  await tables.up()
  await shell(dumpAndLoad, { SOURCE_URL: source, TARGET_SUPERUSER_URL: target })
  await tables.up({ distribute })
  const findings = (await diagnose(target)).findings.filter(({ code }) => code === 'schema-differs')
  await using mill = await open(target, { logger: false })
  await mill.send(mail, 3)
  await mill.publish(clicks, 3)
  await mill.signal(review, reviewId, 'go', 'approved')
  const delivered: number[] = []
  await mill
    .worker()
    .handle(
      review,
      async (_, run) => `${await run.step('first', () => 'target')} ${await run.waitFor('go')}`,
    )
    .deliver(mail, (message) => void delivered.push(message))
    .start()
  const job = await mill.jobs.wait(review, reviewId)
  await eventually(() => expect(delivered).toHaveLength(3))
  const events = (await mill.streams.read(clicks)).map(({ data }) => data)
  return { findings, job, delivered, events }
}

const CONTINUED = {
  findings: [],
  job: { result: 'source approved' },
  delivered: [1, 2, 3],
  events: [1, 2, 3],
}

test('a copy without Citus keeps waiting workflows, and the order of messages and events', async () => {
  const target = await createDatabase('plain')
  expect(await continueOn(target, cluster.coordinator.url())).toMatchObject(CONTINUED)
})

test('a restored dump is refused, and its rows can be distributed again', async () => {
  const scratch = await createDatabase('scratch')
  await shell(`pg_dump ${cluster.coordinator.url()} --schema millrace --file full.sql
    psql ${scratch} --set ON_ERROR_STOP=1 --file full.sql`)
  await expect(open(scratch)).rejects.toThrow('"Restore a dump" in docs/reference/citus.md')
  expect(await runSql(scratch, 'select from millrace.jobs')).toHaveLength(3)

  await using other = await startCluster()
  expect(await continueOn(other.coordinator.url(), scratch, true)).toMatchObject(CONTINUED)
})

test('a read-only role can dump ordinary and distributed namespaces', async () => {
  const url = cluster.coordinator.url()
  await using tables = migrations(url, { schema: 'ordinary' })
  await tables.up()
  await cluster.coordinator.sql('create role backup login in role pg_read_all_data')

  const { stdout } = await shell(`pg_dump --data-only ${url.replace('postgres@', 'backup@')}`)
  expect(stdout).toContain('COPY ordinary.pending_commits')
  expect(stdout).toContain(reviewId)
})
