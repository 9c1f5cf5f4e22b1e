import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { startRedis } from '../../../bench/compare/redis-server.ts'
import { startMillrace } from '../../support/command-line.ts'
import type { ProgramResult } from '../../support/in-process.ts'
import { hasProgram } from '../../support/installed.ts'
import { createFixture } from '../fixture.ts'
import type { Fixture } from '../fixture.ts'
import type { Peers } from '../peers.ts'
import { startProxy } from './proxy.ts'
import type { Point, Stop } from './proxy.ts'

export const hasRedis: boolean = hasProgram('redis-server')

/** An object of BullMQ or ioredis, whose types are not installed. */
type Untyped = ReturnType<Peers['load']>

export interface Importer {
  readonly child: ChildProcess
  readonly result: Promise<ProgramResult>
}

/** An application with a release of BullMQ, or with Bull, which is release 4. `args` and `run` have its module and its Redis. */
export interface RedisFixture extends Fixture {
  readonly redisUrl: string
  readonly redis: Untyped
  /** The queue `post`. */
  readonly queue: Untyped
  create(type: string, args: readonly unknown[], options?: object): Untyped
  start(...args: string[]): Importer
  /** Starts an importer, and keeps it at the point. */
  stopAt(point: Point, ...args: string[]): Promise<Importer & Stop>
  stopAgainAt(point: Point): Promise<Stop>
  killAt(point: Point, ...args: string[]): Promise<void>
  /** The inputs of the jobs in Millrace. */
  inputs(): Promise<unknown[]>
}

export async function createRedisFixture(peers: Peers, release: string): Promise<RedisFixture> {
  const source = release === '4' ? 'bull' : 'bullmq'
  const installed = source === 'bull' ? source : `bullmq-${release}`
  const fixture = await createFixture(source)
  const modules = join(dirname(fixture.module), 'node_modules')
  await mkdir(modules)
  await symlink(join(peers.folder, 'node_modules', installed), join(modules, source))
  const server = await startRedis()
  fixture.defer(server.close)
  const proxy = await startProxy(server.url)
  fixture.defer(proxy.close)
  const redis = new (peers.load('ioredis').Redis)(server.url, { maxRetriesPerRequest: null })
  fixture.defer(() => redis.disconnect())
  const Library = peers.load(installed)

  // Bull has one class for producers and workers.
  function createBull(
    [name, handler]: readonly unknown[],
    options: { concurrency?: number } = {},
  ): Untyped {
    const instance = new Library(name, server.url, options)
    if (handler !== undefined) void instance.process('*', options.concurrency ?? 1, handler)
    return instance
  }
  const create: RedisFixture['create'] = (type, args, options) => {
    const instance =
      source === 'bull'
        ? createBull(args, options)
        : new Library[type](...args, { connection: redis, ...options })
    fixture.defer(() => instance.close())
    return instance
  }
  function start(...args: string[]): Importer {
    const child = startMillrace([...fixture.args, fixture.module, '--redis', proxy.url, ...args])
    fixture.defer(() => child.kill('SIGKILL'))
    const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    return { child, result: ended.then(([out, err, [code]]) => ({ code, out, err })) }
  }
  async function stopAt(point: Point, ...args: string[]): Promise<Importer & Stop> {
    const reached = proxy.stopAt(point)
    const importer = start(...args)
    const stop = await Promise.race([reached, importer.result])
    if ('cut' in stop) return { ...importer, ...stop }
    throw new Error(`the import has ended ${point}: ${stop.out}${stop.err}`)
  }
  const queue = create('Queue', ['post'])
  await (source === 'bull' ? queue.isReady() : queue.waitUntilReady())
  return {
    ...fixture,
    args: [...fixture.args, fixture.module, '--redis', server.url],
    run: (...args) => fixture.run(fixture.module, '--redis', server.url, ...args),
    redisUrl: server.url,
    redis,
    queue,
    create,
    start,
    stopAt,
    stopAgainAt: proxy.stopAt,
    async killAt(point, ...args) {
      const { child, result, cut } = await stopAt(point, ...args)
      child.kill('SIGKILL')
      await result
      cut()
    },
    inputs: async () =>
      (await fixture.sql('select payload from millrace.jobs order by id')).map(
        (row) => row['payload'],
      ),
  }
}
