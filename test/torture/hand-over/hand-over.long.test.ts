import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'millrace'
import type { Mill } from 'millrace'
import { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { startServer } from '../../support/postgres-server.ts'
import { proxyTo } from '../../support/proxy.ts'
import { isShortRun, variants } from '../../support/short-run.ts'
import { until } from '../../support/until.ts'
import {
  builtVersion,
  lastRelease,
  NO_HISTORY,
  thisVersion,
} from '../migrations/earlier-version.ts'
import { startProcess } from '../process.ts'
import type { TortureProcess } from '../process.ts'
import { countViolations, readLog } from './history.ts'
import type { Entry } from './history.ts'
import { grouped, outbox } from './messages.ts'
import type { Message } from './messages.ts'

const MESSAGES = isShortRun ? 1_000 : 10_000
const ROUNDS = isShortRun ? 1 : 4
const KEYS = 5
const WAIT = { ms: 180_000, every: 50 }

// The `xmin` of a row in this log identifies the transaction that created the lease.
const LEASE_LOG = `
create table lease_log (position serial, job_id text collate "C", run int);
create function log_lease() returns trigger language plpgsql as $$ begin
  insert into public.lease_log (job_id, run) values (new.job_id, new.run);
  return null;
end $$;
create trigger log_lease after insert on millrace.leases for each row execute function log_lease()`

/** The leases that were committed together with a completion. */
const HAND_OVERS = 'lease_log l where l.xmin in (select xmin from millrace.finished)'
/** A job that is returned unstarted gets the same run number again. */
const RETURNED_SUCCESSORS = `${HAND_OVERS}
  and exists (select from lease_log n where (n.job_id, n.run) = (l.job_id, l.run) and n.position > l.position)`
const UNFINISHED = '(select from millrace.ready union all select from millrace.leases) jobs'

type Form = 'outbox keys' | 'groups'

function folderOf(release: string): string {
  if (release === 'this release') return thisVersion().folder
  const earlier = lastRelease()
  if (earlier === undefined) throw new Error(NO_HISTORY)
  return builtVersion(earlier)
}

/** It ends with the server. */
async function connect(url: string): Promise<Client> {
  const client = new Client(url).on('error', () => {})
  await client.connect()
  return client
}

function createSender(mill: Mill, session: () => Client, form: Form) {
  const sent: Message[] = []

  async function sendNext(to: Pick<Mill, 'send' | 'enqueue'>): Promise<void> {
    const message = { key: `key-${sent.length % KEYS}`, index: Math.floor(sent.length / KEYS) }
    sent.push(message)
    await (form === 'groups' ? to.enqueue(grouped, message) : to.send(outbox, message))
  }

  async function sendInCommits(commits: number, size: number): Promise<void> {
    const client = session()
    for (let commit = 0; commit < commits; commit += 1) {
      await client.query('begin')
      for (let count = 0; count < size; count += 1) await sendNext(mill.in(client))
      await client.query('commit')
    }
  }

  return {
    sent,
    /** Workers cannot keep up with a single commit, so each key gets a backlog. */
    sendAtOnce: (count: number) => sendInCommits(1, count),
    /** Each of these commits races with the completions of its key. */
    sendOneByOne: (count: number) => sendInCommits(count, 1),
  }
}

async function runThroughFaults(form: Form, otherRelease: string) {
  const folders = [thisVersion().folder, folderOf(otherRelease)]
  // With a slow WAL writer, a crash loses a commit that did not wait for its flush.
  await using server = await startServer({ settings: { wal_writer_delay: '10s' } })
  const url = server.url()
  await using proxy = await proxyTo(url)
  await using mill = await open(url, { migrate: 'auto', logger: false })
  let sql = await connect(url)
  await sql.query(LEASE_LOG)
  const log = join(server.directory, 'runs.log')
  writeFileSync(log, '')
  const { sent, sendAtOnce, sendOneByOne } = createSender(mill, () => sql, form)
  const faults = { crashes: 0, kills: 0, lostResponses: 0 }
  const workers: TortureProcess[] = []
  const killAll = async () => void (await Promise.all(workers.map((worker) => worker.kill())))
  await using _ = { [Symbol.asyncDispose]: killAll }
  const pids = folders.map(() => new Set<number>())

  async function count(rows: string): Promise<number> {
    const result = await sql.query<{ count: string }>(`select count(*) from ${rows}`)
    return Number(result.rows[0]?.count)
  }

  const logged = (event: Entry['event']): Entry[] =>
    readLog(log).filter((entry) => entry.event === event)

  async function startWorker(place: number): Promise<void> {
    const settings = { url: proxy.url, log }
    const worker = await startProcess('hand-over/worker-process.ts', settings, {
      folder: folders[place],
    })
    pids[place]?.add(Number(worker.name))
    workers[place] = worker
  }

  /** Keeps up a backlog meanwhile, so that no fault depends on the speed of the machine. */
  async function workUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
    await until(async () => {
      if (await condition()) return true
      if ((await count(UNFINISHED)) < 10 * KEYS) await sendAtOnce(20 * KEYS)
      return false
    }, WAIT)
  }

  async function untilMore(rows: string, more: number): Promise<void> {
    const target = (await count(rows)) + more
    await workUntil(async () => (await count(rows)) >= target)
  }

  async function crashServer(): Promise<void> {
    await untilMore(HAND_OVERS, 10)
    await server.restart('immediate')
    sql = await connect(url)
    faults.crashes += 1
  }

  async function killWorker(place: number): Promise<void> {
    const pid = Number(workers[place]?.name)
    process.kill(pid, 'SIGUSR2')
    await workUntil(() => logged('killed').some((entry) => entry.pid === pid))
    await expect(workers[place]?.ended).rejects.toMatchObject({ cause: 'SIGKILL' })
    await startWorker(place)
    faults.kills += 1
  }

  /** The statement may find no successor, so this continues until a lost response had one. */
  async function loseResponses(): Promise<void> {
    const before = await count(RETURNED_SUCCESSORS)
    do {
      const lost = faults.lostResponses
      void proxy.dropResponse('complete_and_hand_over').then(() => (faults.lostResponses += 1))
      await workUntil(() => faults.lostResponses > lost)
      await untilMore('millrace.finished', 2 * KEYS)
    } while ((await count(RETURNED_SUCCESSORS)) === before)
  }

  for (const place of folders.keys()) await startWorker(place)
  const steps = Array.from({ length: ROUNDS }, (_, round) => [
    loseResponses,
    crashServer,
    loseResponses,
    crashServer,
    () => killWorker(round % workers.length),
  ]).flat()
  for (const [index, causeFault] of steps.entries()) {
    const target = Math.ceil((MESSAGES * (index + 1)) / steps.length)
    await sendAtOnce(Math.ceil((target - sent.length) * 0.7))
    await causeFault()
    await sendOneByOne(target - sent.length)
    await until(async () => (await count(UNFINISHED)) <= MESSAGES / steps.length / 2, WAIT)
  }
  const deliveredBy = (): number[] =>
    pids.map((own) => logged('succeeded').filter(({ pid }) => own.has(pid)).length)
  await workUntil(() => !deliveredBy().includes(0))
  await until(async () => (await count(UNFINISHED)) === 0, WAIT)
  await killAll()

  return {
    sent: sent.length,
    completed: await count(`millrace.finished where state = 'completed'`),
    ...countViolations(readLog(log), sent),
    repeated: logged('succeeded').length - sent.length,
    handOvers: await count(HAND_OVERS),
    returnedSuccessors: await count(RETURNED_SUCCESSORS),
    failures: logged('failed').length,
    ...faults,
    deliveredBy: deliveredBy(),
  }
}

describe.each(variants('this release', 'the last release'))(
  'beside a worker of %s',
  { timeout: 1_800_000 },
  (release) => {
    async function checkedRun(form: Form) {
      const result = await runThroughFaults(form, release)
      process.stdout.write(`${form}, beside ${release}: ${JSON.stringify(result)}\n`)
      expect(result).toMatchObject({ completed: result.sent, crashes: 2 * ROUNDS, kills: ROUNDS })
      expect(result.sent).toBeGreaterThanOrEqual(MESSAGES)
      expect(result.handOvers).toBeGreaterThanOrEqual(20 * ROUNDS)
      expect(result.returnedSuccessors).toBeGreaterThanOrEqual(2 * ROUNDS)
      expect(result.failures).toBeGreaterThan(0)
      return result
    }

    // Both tests mostly wait for leases to expire, so they run together.
    test.concurrent('the messages of a key are delivered in order through crashes, kills and lost responses', async () => {
      expect(await checkedRun('outbox keys')).toMatchObject({
        missing: 0,
        overlapping: 0,
        outOfOrder: 0,
      })
    })

    // A group promises no order: a job that fails lets the next one pass.
    test.concurrent('the jobs of a group with concurrency 1 never overlap through crashes, kills and lost responses', async () => {
      expect(await checkedRun('groups')).toMatchObject({ missing: 0, overlapping: 0 })
    })
  },
)
