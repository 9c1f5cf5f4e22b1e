import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineJob, open, type Mill } from 'millrace'
import { expect } from 'vitest'
import { startPglite } from '../../../../src/database/drivers/pglite/start-pglite.ts'
import { memoryFolder } from '../../../support/memory-folder.ts'
import { seededRandom } from '../../../torture/random.ts'
import { ARRIVALS, createDiskModel, writeImage, type Arrival, type Image } from './disk-model.ts'
import { interceptFiles } from './file-calls.ts'

const mail = defineJob('mail')
const switchWal = defineJob('switch-wal')
// Writes are far more frequent than the other calls, and would get nearly all cuts.
const WRITE_WEIGHT = 0.05

interface Cut {
  readonly moment: string
  readonly image: Image
  readonly schema: string
  readonly acknowledged: readonly string[]
}

/** An application on a modelled disk. A cut records what would be left, and the application continues. */
export interface Trial extends Disposable {
  open(schema?: string): Promise<Mill>
  enqueue(mill: Mill): Promise<void>
  /** Enqueues until maintenance has deleted a WAL file. */
  maintain(mill: Mill): Promise<void>
  /** Enqueues and closes without any sync, like release 0.5.0. */
  enqueueUnsynced(): Promise<void>
  /** Ends the client without a checkpoint. */
  crash(mill: Mill): Promise<void>
  /** Lets everything reach the disk. */
  settle(): void
  cutNow(arrival: Arrival): void
  /** Cuts at `count` random file operations of `work`. */
  cutDuring<T>(count: number, work: () => Promise<T>): Promise<T>
  /** Opens what each cut has left. */
  verify(): Promise<{ cuts: number; problems: string[] }>
}

export function createTrial(seed: number): Trial {
  const random = seededRandom(seed)
  const root = realpathSync(mkdtempSync(join(memoryFolder() ?? tmpdir(), 'millrace-cut-')))
  const live = join(root, 'live')
  const directory = join(live, 'app', 'data')
  mkdirSync(live)
  const disk = createDiskModel(live, random)
  const cuts: Cut[] = []
  const acknowledged: string[] = []
  let schema = 'millrace'
  let onCall: ((moment: string) => void) | undefined
  const interception = interceptFiles(live, (call, path) => {
    if (call !== 'write' || random() < WRITE_WEIGHT) onCall?.(`${call} ${path.slice(live.length)}`)
    disk.record(call, path)
  })

  function cut(
    moment: string,
    arrival = ARRIVALS[Math.floor(random() * ARRIVALS.length)] ?? 'nothing',
  ): Cut {
    return {
      moment: `${moment}, ${arrival}`,
      image: disk.cut(arrival),
      schema,
      acknowledged: [...acknowledged],
    }
  }

  const walFiles = () => readdirSync(join(directory, 'pg_wal')).toSorted()

  async function enqueue(mill: Mill): Promise<void> {
    acknowledged.push((await mill.enqueue(mail)).id)
  }

  return {
    enqueue,
    open(name = 'millrace') {
      schema = name
      return open(directory, { schema, logger: false })
    },
    async maintain(mill) {
      const [oldest] = walFiles()
      await mill.enqueue(switchWal)
      await mill
        .worker()
        .handle(switchWal, (_input, run) =>
          run.transaction(async (tx) => void (await tx.query('select pg_switch_wal()'))),
        )
        .run({ until: 'idle' })
      await expect.poll(() => enqueue(mill).then(walFiles), { interval: 10 }).not.toContain(oldest)
    },
    async enqueueUnsynced() {
      await using database = (await startPglite({ directory, withTables: true, durable: false }))
        .database
      await using mill = await open(database)
      await enqueue(mill)
    },
    async crash(mill) {
      writeFileSync(join(directory, 'millrace.lock'), '1 other-host token\n')
      await mill.close()
    },
    settle: () => disk.settle(live),
    cutNow: (arrival) => void cuts.push(cut(`after ${acknowledged.length} commits`, arrival)),
    async cutDuring(count, work) {
      // Reservoir sampling, because the number of operations is unknown.
      const chosen: Cut[] = []
      let seen = 0
      onCall = (moment) => {
        const slot = seen < count ? seen : Math.floor(random() * (seen + 1))
        seen += 1
        if (slot < count) chosen[slot] = cut(`before ${moment}`)
      }
      const result = await work().finally(() => (onCall = undefined))
      while (chosen.length < count) chosen.push(cut('at the end'))
      cuts.push(...chosen)
      return result
    },
    async verify() {
      const problems: string[] = []
      const copy = join(root, 'copy')
      for (const each of cuts) {
        writeImage(copy, each.image)
        const problem = await countLost(join(copy, 'app', 'data'), each).then(
          (lost) => (lost === 0 ? undefined : `lost ${lost} commits`),
          (error: unknown) => `unusable, ${String(error)}`,
        )
        if (problem !== undefined) problems.push(`${each.moment}: ${problem}`)
        rmSync(copy, { recursive: true })
      }
      return { cuts: cuts.length, problems }
    },
    [Symbol.dispose]() {
      interception[Symbol.dispose]()
      rmSync(root, { recursive: true })
    },
  }
}

async function countLost(directory: string, { schema, acknowledged }: Cut): Promise<number> {
  // Completes an interrupted migration, and checks its tables.
  if (schema !== 'millrace') await (await open(directory, { schema, logger: false })).close()
  await using mill = await open(directory, { logger: false })
  await mill.enqueue(mail)
  const jobs = await Promise.all(acknowledged.map((id) => mill.jobs.get(id)))
  return jobs.filter((job) => job?.state !== 'pending').length
}
