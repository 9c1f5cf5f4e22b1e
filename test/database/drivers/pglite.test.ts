import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate, setTimeout as pause } from 'node:timers/promises'
import type { PGlite } from '@electric-sql/pglite'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Engine, Session } from '../../../src/database/database.ts'
import { createBorrowedTransaction } from '../../../src/database/drivers/borrowed/borrowed.ts'
import { lockDirectory } from '../../../src/database/drivers/pglite/directory-lock.ts'
import { createPgliteEngine } from '../../../src/database/drivers/pglite/pglite.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { InvalidOptionError } from '../../../src/errors.ts'
import { startPglite } from '../../support/pglite.ts'
import { failure, OPTIONS, query } from './fixture.ts'

const insert = (id: number) => query('insert into taken (id) values ($1::int4)', [id], 'take')

// Each PGlite is seconds of work for the processor, and a busy machine has many.
vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 })

describe("on the caller's instance", () => {
  let instance: PGlite
  let engine: Engine
  let session: Session

  beforeAll(async () => {
    instance = await startPglite()
    engine = createPgliteEngine({ instance })
    session = await engine.connect(OPTIONS)
    await instance.exec('create table taken (id int4 primary key)')
  })
  beforeEach(() => instance.exec('delete from taken'))
  afterAll(() => instance.close())

  const ids = async () => (await instance.query('select id from taken order by id')).rows

  test(
    "a statement outside of the caller's open transaction fails within 5 s, names mill.in(tx), and never runs later",
    { tags: ['slow'] },
    async () => {
      const startedAt = performance.now()
      await instance.transaction(async (tx) => {
        await tx.query('insert into taken (id) values (1)')
        const failed = failure(session.query(insert(2)))
        // The timers of one process fire in order, however late they are.
        await setImmediate()
        expect(await Promise.race([failed, pause(6_000, 'late')])).not.toBe('late')
        const error = await failed
        expect(error.message).toContain('mill.in(tx)')
        expect(error).toMatchObject({ retryable: false, outcomeUnknown: false })
      })
      const took = performance.now() - startedAt
      expect(took).toBeGreaterThan(4_900)
      await session.query(query('select 1'))
      expect(await ids()).toEqual([{ id: 1 }])
    },
  )

  test("a statement through mill.in(tx) is part of the caller's transaction", async () => {
    const own = new Error('mine')
    const undone = instance.transaction(async (tx) => {
      await createBorrowedTransaction(tx, createNamespace()).query(insert(3))
      throw own
    })
    await expect(undone).rejects.toBe(own)
    expect(await ids()).toEqual([])
  })

  test('a statement waits for a short transaction of the caller', async () => {
    const callers = instance.transaction(() => pause(50))
    await Promise.all([callers, session.query(insert(4))])
    expect(await ids()).toEqual([{ id: 4 }])
  })

  test("the caller's statements never see our plan settings", async () => {
    const seqscan = "select current_setting('enable_seqscan') as seqscan"
    await session.query(query(seqscan))
    await session.transaction((transaction) => transaction.query(query(seqscan)))
    await failure(session.query(query('select 1/0')))
    expect((await instance.query(seqscan)).rows).toEqual([{ seqscan: 'on' }])
  })

  test("closing the engine does not close the caller's instance", async () => {
    const other = createPgliteEngine({ instance })
    await (await other.connect(OPTIONS)).query(query('select 1'))
    await other.close()
    expect(instance.closed).toBe(false)
    expect(await failure(other.connect(OPTIONS))).toMatchObject({ retryable: false })
  })

  test(
    'if the caller closes the instance the session is lost, and a ping notices it on the listening connection',
    { tags: ['slow'] },
    async () => {
      const callers = await startPglite()
      const other = createPgliteEngine({ instance: callers })
      const lost = await other.connect(OPTIONS)
      const losses: unknown[] = []
      const listening = await other.listen('millrace_closed', {
        onNotification: () => {},
        onLost: (error) => losses.push(error),
      })
      await callers.close()
      expect(lost.isLost).toBe(true)
      await failure(lost.query(query('select 1')))
      await expect(listening.ping(1_000)).rejects.toThrow('closed')
      expect(losses).toHaveLength(1)
      await listening.close()
    },
  )
})

describe('in memory', () => {
  let engine: Engine

  beforeAll(() => {
    engine = createPgliteEngine({ memory: true })
  })
  afterAll(() => engine.close())

  test(
    'sessions share one database, and a statement that waits too long for an open transaction is rejected',
    { tags: ['slow'] },
    async () => {
      const [one, two] = await Promise.all([engine.connect(OPTIONS), engine.connect(OPTIONS)])
      await one.execute('create table taken (id int4 primary key)')
      await one.transaction(async (transaction) => {
        await transaction.query(insert(1))
        expect((await failure(two.query(insert(2)))).message).toContain('mill.in(tx)')
      })
      expect(await two.query(query('select id from taken'))).toEqual([{ id: 1 }])
    },
  )

  test('vacuum works on an instance of our own', { tags: ['slow'] }, async () => {
    const session = await engine.connect(OPTIONS)
    await expect(session.execute('vacuum')).resolves.toBeUndefined()
  })
})

describe('in a directory', () => {
  let directory: string

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'millrace-pglite-'))
  })
  afterEach(() => rmSync(directory, { recursive: true, force: true }))

  test(
    'only one engine may have a directory open, and the next one finds the data',
    { tags: ['slow'] },
    async () => {
      const first = createPgliteEngine({ directory, durable: false })
      const session = await first.connect(OPTIONS)
      await session.execute('create table taken (id int4 primary key)')
      await session.query(insert(1))

      await using second = createPgliteEngine({ directory, durable: false })
      const rejected = second.connect(OPTIONS)
      await expect(rejected).rejects.toThrow(InvalidOptionError)
      await expect(rejected).rejects.toThrow(
        `process ${process.pid} has this embedded database open`,
      )

      await first.close()
      const next = await second.connect(OPTIONS)
      expect(await next.query(query('select id from taken'))).toEqual([{ id: 1 }])
    },
  )

  test('no timeout of the role ends its only session', { tags: ['slow'] }, async () => {
    const first = createPgliteEngine({ directory, durable: false })
    const names = ['transaction_timeout', 'idle_session_timeout', 'statement_timeout']
    const shortTimeouts = names.map((name) => `alter role postgres set ${name} = '1min'`)
    await (await first.connect(OPTIONS)).execute(shortTimeouts.join('; '))
    await first.close()

    await using second = createPgliteEngine({ directory, durable: false })
    const session = await second.connect(OPTIONS)
    const shown = names.map((name) => `current_setting('${name}') as ${name}`)
    expect(await session.query(query(`select ${shown.join()}`))).toEqual([
      Object.fromEntries(names.map((name) => [name, '0'])),
    ])
  })

  const lock = () => join(directory, 'millrace.lock')

  test('the lock of a process that is gone is taken over', async () => {
    writeFileSync(lock(), `999999999 ${hostname()}\n`)
    const { release: unlock } = await lockDirectory(directory)
    expect(readFileSync(lock(), 'utf8')).toContain(`${process.pid} ${hostname()} `)
    unlock()
    unlock()
  })

  test('the lock of an earlier process with our id, of another host, or left empty by a power loss is taken over', async () => {
    for (const owner of [`${process.pid} ${hostname()}\n`, '1 some-container\n', '']) {
      writeFileSync(lock(), owner)
      const { release: unlock } = await lockDirectory(directory)
      await expect(lockDirectory(directory)).rejects.toThrow(`process ${process.pid} has`)
      unlock()
    }
  })

  test('the kernel decides whether an owner lives, whatever its host name and process id', async () => {
    writeFileSync(lock(), `${process.ppid} ${hostname()} token kernel\n`)
    const { release } = await lockDirectory(directory)
    writeFileSync(lock(), '1 some-container token kernel\n')
    await expect(lockDirectory(directory)).rejects.toThrow('process 1 on some-container has')
    release()
  })

  test('an owner notices a takeover, and leaves the new lock in place', async () => {
    const { isHeld, release } = await lockDirectory(directory)
    expect(isHeld()).toBe(true)
    writeFileSync(lock(), '1 some-container\n')
    expect(isHeld()).toBe(false)
    release()
    expect(readFileSync(lock(), 'utf8')).toBe('1 some-container\n')
  })

  test('the lock of a running process is respected', async () => {
    writeFileSync(lock(), `${process.ppid} ${hostname()}\n`)
    await expect(lockDirectory(directory)).rejects.toThrow(`process ${process.ppid} has`)
  })
})

test(
  'a loop of awaited queries on the embedded database does not block the event loop',
  { tags: ['slow'] },
  async () => {
    await using instance = await startPglite()
    await using engine = createPgliteEngine({ instance })
    await using session = await engine.connect({ purpose: 'test', timeoutMs: 60_000 })
    let ticks = 0
    const timer = setInterval(() => (ticks += 1), 5)
    for (let index = 0; index < 300; index += 1) {
      await session.query({ name: 'one', text: 'select 1 as one', values: [] })
    }
    clearInterval(timer)
    expect(ticks).toBeGreaterThan(1)
  },
)
