import { Inject } from '@nestjs/common'
import { ClosedError, defineJob, open, typed } from 'millrace'
import type { Middleware, Mill, Run } from 'millrace'
import { findHandlers, Handle, InjectMill, MillraceModule } from 'millrace/nestjs'
import { expect, test, vi } from 'vitest'
import { gate } from '../support/gate.ts'
import { until } from '../support/until.ts'
import { freshOptions, start } from './start.ts'

const ping = defineJob('ping', { result: typed<string>(), retry: { failures: 1 } })

class Pings {
  @Handle(ping)
  handle(): string {
    return 'pong'
  }
}

test('forRootAsync takes its options from a provider, and any module injects the client', async () => {
  const providers = [{ provide: 'config', useFactory: freshOptions }]
  const config = { module: class ConfigModule {}, providers, exports: providers }
  class Sender {
    @InjectMill() readonly mill!: Mill
  }
  const { app } = await start({
    imports: [
      { module: class FeatureModule {}, providers: [Sender, Pings] },
      MillraceModule.forRootAsync({
        imports: [config],
        inject: ['config'],
        useFactory: (options) => options,
      }),
    ],
  })
  const { mill } = app.get(Sender)
  const { id } = await mill.enqueue(ping)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', result: 'pong' })
})

test(
  'an application without handlers starts, with options from a class, and closes its client',
  { tags: ['slow'] },
  async () => {
    class Config {
      createMillraceOptions = freshOptions
    }
    const { app, mill } = await start({
      imports: [MillraceModule.forRootAsync({ useClass: Config })],
    })
    await mill.enqueue(ping)
    await app.close()
    await expect(mill.enqueue(ping)).rejects.toThrow(ClosedError)
  },
)

test(
  'with worker: false jobs wait, and findHandlers passes the methods to another worker',
  { tags: ['slow'] },
  async () => {
    const imports = [MillraceModule.forRoot({ ...(await freshOptions()), worker: false })]
    const { app, mill } = await start({ imports, providers: [Pings] })
    const { id } = await mill.enqueue(ping)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
    const worker = mill.worker().use(findHandlers(app))
    await worker.start()
    expect(await mill.jobs.wait(id)).toMatchObject({ result: 'pong', worker: worker.id })
  },
)

test(
  'middleware of the worker runs around that of the method, and Nest logs the failure',
  { tags: ['slow'] },
  async () => {
    const calls: string[] = []
    const named =
      (name: string): Middleware =>
      (_, next) => {
        calls.push(name)
        return next()
      }
    class Failing {
      @Handle(ping, { middleware: [named('method')] })
      handle(): never {
        throw new Error('no answer')
      }
    }
    const log = vi.fn<(message: string) => void>()
    const options = { ...(await freshOptions()), worker: { middleware: [named('worker')] } }
    const { mill } = await start(
      { imports: [MillraceModule.forRoot(options)], providers: [Failing] },
      { log, warn: log, error: log },
    )
    await mill.enqueue(ping)
    await expect.poll(() => log.mock.calls.join('\n')).toMatch(/no answer.*Millrace/)
    expect(calls).toEqual(['worker', 'method'])
  },
)

test('the worker starts after all providers and stops before them, and the client closes last', async () => {
  const events: string[] = []
  using held = gate()
  class Pool {
    @InjectMill() readonly mill!: Mill
    async onApplicationBootstrap(): Promise<void> {
      const { id } = await this.mill.enqueue(ping)
      await this.mill.jobs.stats()
      events.push(`ready, job ${(await this.mill.jobs.get(id))?.state}`)
    }
    onModuleDestroy(): void {
      events.push('destroyed')
    }
    async onApplicationShutdown(): Promise<void> {
      await this.mill.enqueue(ping).then(
        () => events.push('enqueued'),
        () => events.push('refused'),
      )
    }
  }
  class Slow {
    @Inject(Pool) readonly pool!: Pool
    @Handle(ping)
    async handle(_input: unknown, run: Run<typeof ping>): Promise<string> {
      run.signal.addEventListener('abort', held.open)
      await held.enter('run')
      // Without I/O, the handler would end first even if Nest did not wait for it.
      await this.pool.mill.jobs.stats()
      events.push('handled')
      return 'pong'
    }
  }
  const { app } = await start({
    imports: [MillraceModule.forRoot({ ...(await freshOptions()), worker: { abort: 'at-stop' } })],
    providers: [Pool, Slow],
  })
  await until(() => held.now === 1)
  await app.close()
  expect(events).toEqual(['ready, job pending', 'handled', 'destroyed', 'enqueued'])
})

test('a job that outlasts the grace period is released without a failure', async () => {
  using held = gate()
  class Stuck {
    @Handle(ping)
    handle(): Promise<string> {
      return held.enter('run').then(() => 'pong')
    }
  }
  const options = await freshOptions()
  const imports = [MillraceModule.forRoot({ ...options, worker: { grace: 0 } })]
  const { app, mill } = await start({ imports, providers: [Stuck] })
  const { id } = await mill.enqueue(ping)
  await until(() => held.now === 1)
  await app.close()
  await using other = await open(options.database, { schema: options.schema })
  expect(await other.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test.each<readonly [options: object, message: RegExp]>([
  [{ database: undefined }, /"database".*DATABASE_URL/],
  [{ worker: 'false' }, /"worker".*true, false/],
  [{ worker: { concurrency: 0 } }, /"concurrency"/],
  [{ shema: 'jobs' }, /shema/],
])('the application does not start with %o', { tags: ['slow'] }, async (options, message) => {
  const imports = [MillraceModule.forRoot({ ...(await freshOptions()), ...options })]
  await expect(start({ imports })).rejects.toThrow(message)
})

test('a second forRoot is rejected', { tags: ['slow'] }, async () => {
  const imports = [
    MillraceModule.forRoot(await freshOptions()),
    MillraceModule.forRoot(await freshOptions()),
  ]
  await expect(start({ imports })).rejects.toThrow('call forRoot or forRootAsync once')
})
