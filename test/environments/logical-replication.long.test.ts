import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, migrations, open, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { orders } from '../support/streams.ts'
import { until } from '../support/until.ts'

const guide = readFileSync(new URL('../../docs/reference/recovery.md', import.meta.url), 'utf8')
const flaky = defineJob('flaky', { retry: { failures: 2, backoff: { type: 'fixed', base: 10 } } })
const hooks = defineOutbox('hooks', {
  message: typed<string>(),
  key: () => 'order',
  onDead: 'continue',
})

async function failOnce(mill: Mill): Promise<void> {
  const worker = mill.worker().handle(flaky, (_input, run) => {
    if (run.failures === 0) throw new Error('busy')
  })
  await worker.start()
  const { id } = await mill.enqueue(flaky)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', failures: 1 })
  await worker.stop()
}

async function publishAndRead(mill: Mill, n: number): Promise<void> {
  await mill.publish(orders, { n })
  for await (const event of mill.subscribe(orders, { as: 'reader', from: 'start' })) {
    expect(event.data).toEqual({ n: event.offset })
    if (event.offset === n) break
  }
}

function asApp(url: string): string {
  return url.replace('postgres@', 'app@')
}

test('a namespace moves to another server as docs/reference/recovery.md says', async () => {
  await using source = await startServer({ settings: { wal_level: 'logical' } })
  await using target = await startServer()
  /** Runs the statement of the guide that contains this fragment, on the server that it names. */
  async function psql(fragment: string): Promise<unknown> {
    const commands = [...guide.matchAll(/psql "\$(OLD|NEW)_URL" -c "([^"]+)"/g)]
    const [, server, sql] = commands.find(([text]) => text.includes(fragment)) ?? []
    if (sql === undefined) throw new Error(`the guide has no statement with "${fragment}"`)
    const [row] = await runSql(
      (server === 'OLD' ? source : target).url(),
      sql.replace('$OLD_URL', source.url()),
    )
    return row?.['done']
  }
  for (const server of [source, target]) {
    await runSql(server.url(), 'create role app login')
    await using tables = migrations(server.url())
    await tables.up()
    await tables.grants('app')
  }
  const options = { logger: false, environment: 'production' } as const
  await using before = await open(asApp(source.url()), options)
  await failOnce(before)
  await publishAndRead(before, 1)
  await before.send(hooks, 'placed')

  for (const fragment of ['truncate', 'create publication', 'create subscription'])
    await psql(fragment)
  await until(() => psql('pg_subscription_rel'), { every: 200 })
  await failOnce(before)
  await publishAndRead(before, 2)
  await before.send(hooks, 'paid')
  await before.close()
  await until(() => psql('pg_replication_slots'), { every: 200 })
  await psql('drop subscription')

  await expect(open(asApp(target.url()), options)).rejects.toThrow(
    /event_inbox_place_seq, journal_id_seq, .*outbox_line_position_seq.*migrate up$/,
  )
  await using tables = migrations(target.url())
  await tables.up()

  await using after = await open(asApp(target.url()), options)
  await after.send(hooks, 'shipped')
  await failOnce(after)
  await publishAndRead(after, 3)
  const delivered: string[] = []
  await after
    .worker()
    .deliver(hooks, (message) => void delivered.push(message))
    .start()
  await until(() => delivered.length === 3)
  expect(delivered).toEqual(['placed', 'paid', 'shipped'])
  expect((await after.jobs.list({ kind: flaky }).page()).items).toHaveLength(3)
}, 180_000)
