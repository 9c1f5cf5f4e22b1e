import { defineJob } from 'millrace'
import type { Worker } from 'millrace'
import { Handle, InjectWorker, MillraceModule, WORKER } from 'millrace/nestjs'
import { expect, test } from 'vitest'
import { freshOptions, start } from './start.ts'

const backup = defineJob('backup')

class Backups {
  @InjectWorker() readonly worker!: Worker

  onModuleInit(): void {
    this.worker.set({ concurrency: 3 })
  }

  @Handle(backup)
  async handle(): Promise<void> {
    await this.worker.pause()
  }
}

const feature = { module: class FeatureModule {}, providers: [Backups] }

test('a provider changes the worker before its start, and pauses it in a handler', async () => {
  const { app, mill } = await start({
    imports: [feature, MillraceModule.forRoot(await freshOptions())],
  })
  const { id } = await mill.enqueue(backup)
  await mill.jobs.wait(id)
  expect(app.get(WORKER)).toBe(app.get(Backups).worker)
  expect(await mill.workers.list()).toMatchObject([{ concurrency: 3, isPaused: true }])
})

test('with worker: false the same provider loads, and its calls have no effect', async () => {
  const options = { ...(await freshOptions()), worker: false }
  const { app, mill } = await start({ imports: [feature, MillraceModule.forRoot(options)] })
  await app.get(Backups).handle()
  app.get(Backups).worker.resume()
  expect(await mill.workers.list()).toEqual([])
})
