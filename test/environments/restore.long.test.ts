import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, defineStream, diagnose, open, typed } from 'millrace'
import type { Mill } from 'millrace'
import { collect } from '../support/collect.ts'
import { findSystemPostgres } from '../support/installed.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

// `pg_dump` refuses servers that are newer than itself, so both come from one installation.
const NATIVE = findSystemPostgres() ?? ''
const pgTool = (name: string, ...args: readonly string[]) =>
  execFileSync(join(NATIVE, 'bin', name), args, { stdio: 'pipe' })

const slow = defineJob('slow', { input: typed<string>(), lease: '3s' })
const quick = defineJob('quick', { input: typed<string>() })
const orders = defineStream('orders', { data: typed<string>() })

/** Runs jobs until it is closed, and notes what ran. */
async function start(url: string): Promise<{ readonly mill: Mill; readonly ran: string[] }> {
  const mill = await open(url, { migrate: 'auto', logger: false })
  const ran: string[] = []
  const note = (name: string) => {
    ran.push(name)
  }
  const hold = async (name: string) => {
    note(name)
    await until(() => ran.includes('end'))
  }
  await mill.worker().handle(slow, hold).handle(quick, note).start()
  return { mill, ran }
}

/** The offsets of the next events that a consumer gets. */
async function offsets(mill: Mill, limit: number): Promise<readonly (readonly [string, number])[]> {
  const seen: (readonly [string, number])[] = []
  for await (const { data, offset } of mill.subscribe(orders, { as: 'totals', lease: '1s' })) {
    seen.push([data, offset])
    if (seen.length === limit) break
  }
  return seen
}

test.skipIf(NATIVE === '')(
  'after a restore to an earlier time everything continues as docs/reference/recovery.md says',
  async () => {
    await using server = await startServer({ native: NATIVE })
    const url = await server.createDatabase('shop')
    const folder = mkdtempSync(join(tmpdir(), 'millrace-dump-'))
    const first = await start(url)
    await first.mill.schedule('hourly', {
      every: '1h',
      kind: quick,
      overlap: 'allow',
      input: 'scheduled',
    })
    await first.mill.publishMany(orders, [{ data: 'one' }, { data: 'two' }])
    expect(await offsets(first.mill, 2)).toEqual([
      ['one', 1],
      ['two', 2],
    ])
    const running = await first.mill.enqueue(slow, 'running')
    const later = await first.mill.enqueue(quick, 'later', { delay: '2s' })
    await until(() => first.ran.includes('running'))
    await (await first.mill.tryLock('crane', { ttl: '1s' }))?.release()

    pgTool('pg_dump', '--format=custom', `--file=${folder}/shop.dump`, url)

    await first.mill.publish(orders, 'three')
    await first.mill.jobs.wait(later.id)
    const lost = await first.mill.enqueue(quick, 'end')
    await first.mill.jobs.wait(running.id)
    const crane = await first.mill.tryLock('crane', { ttl: '1s' })
    await first.mill.close()

    const restored = await server.createDatabase('restored')
    pgTool('pg_restore', '--exit-on-error', `--dbname=${restored}`, `${folder}/shop.dump`)
    rmSync(folder, { recursive: true })
    const { findings } = await diagnose(restored)
    expect(findings.map(({ code }) => code)).toEqual(['not-durable'])
    const second = await start(restored)
    await using mill = second.mill

    // What had run since the backup runs again, and what was enqueued since is gone.
    await until(() => second.ran.includes('running') && second.ran.includes('later'))
    expect(await mill.jobs.get(lost.id)).toBeNull()
    await mill.enqueue(quick, 'end')
    expect(await mill.jobs.wait(running.id)).toMatchObject({ state: 'completed', run: 2 })
    const entries = await collect(mill.jobs.journal(running.id))
    expect(entries.map(({ outcome }) => outcome)).toEqual(['stale-recovered', 'completed'])
    // Offsets are reused, and fencing tokens keep growing. The consumer had left its loop at the
    // second event, which it therefore gets again.
    await mill.publish(orders, 'four')
    expect(await offsets(mill, 2)).toEqual([
      ['two', 2],
      ['four', 3],
    ])
    const again = await mill.tryLock('crane', { ttl: '1s' })
    expect(again?.token).toBeGreaterThan(crane?.token ?? Number.POSITIVE_INFINITY)
    expect(await mill.schedules.list()).toMatchObject([{ name: 'hourly', paused: false }])
  },
)

const posts = defineOutbox('posts', {
  message: typed<number>(),
  key: () => 'ada',
  onDead: 'continue',
})

test.skipIf(NATIVE === '')('a data-only restore keeps the order of an outbox', async () => {
  await using server = await startServer({ native: NATIVE })
  const url = await server.createDatabase('shop')
  await using source = await open(url, { migrate: 'auto', logger: false })
  for (const number of [1, 2, 3]) await source.send(posts, number)
  // Workers delete these rows, so a dump has them only for the newest messages.
  await runSql(url, 'delete from millrace.outbox_inbox where arrival < 3')

  for (const flags of [[], ['--disable-triggers'], ['--disable-triggers', '--inserts']]) {
    const restored = await server.createDatabase(`restored_${flags.length}`)
    await using mill = await open(restored, { migrate: 'auto', logger: false })
    await runSql(restored, 'truncate millrace.migrations')
    const input = pgTool('pg_dump', '--data-only', ...flags, url)
    execFileSync(join(NATIVE, 'bin', 'psql'), ['-v', 'ON_ERROR_STOP=1', restored], { input })
    await mill.send(posts, 4)
    const delivered: number[] = []
    await mill
      .worker()
      .deliver(posts, (number) => void delivered.push(number))
      .start()
    await until(() => delivered.length === 4)
    expect(delivered).toEqual([1, 2, 3, 4])
  }
})
