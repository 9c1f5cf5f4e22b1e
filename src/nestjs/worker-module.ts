import type { DynamicModule, OnApplicationBootstrap, OnModuleDestroy } from '@nestjs/common'
import { ModulesContainer } from '@nestjs/core'
import type { Mill, Worker } from '../index.ts'
import { ClientOwner } from './client-providers.ts'
import { handlersIn } from './find-handlers.ts'
import { MILL } from './inject-mill.ts'
import { MILLRACE_OPTIONS } from './options.ts'
import type { MillraceModuleOptions } from './options.ts'

class MillraceWorkerModule {}

/** Separate from the client's module, because the client must close last and the worker stop first. */
export const workerModule: DynamicModule = {
  module: MillraceWorkerModule,
  providers: [
    {
      provide: 'MillraceWorker',
      inject: [MILL, MILLRACE_OPTIONS, ModulesContainer, ClientOwner],
      useFactory: createHooks,
    },
  ],
}

type Injected = readonly [Mill, MillraceModuleOptions, ModulesContainer, ClientOwner]

function createHooks(
  ...[mill, { worker: options = true }, modules, owner]: Injected
): OnApplicationBootstrap & OnModuleDestroy {
  let worker: Worker | undefined
  startLastAndStopFirst(modules)
  return {
    async onApplicationBootstrap() {
      if (options === false) return
      try {
        const handlers = handlersIn(modules)
        worker = mill.worker(options === true ? {} : options)
        if (handlers !== undefined) await worker.use(handlers).start()
      } catch (error) {
        // Nest calls no hook after a failed start.
        await owner.close()
        throw error
      }
    },
    async onModuleDestroy() {
      await worker?.[Symbol.asyncDispose]()
    },
  }
}

/**
 * Nest orders hooks by the distance of their module from the root. Handlers may use any provider, so
 * the worker goes above the root. Otherwise a provider could close its pool while a handler uses it.
 */
function startLastAndStopFirst(modules: ModulesContainer): void {
  for (const module of modules.values()) {
    if (module.metatype === MillraceWorkerModule) module.distance = -1
  }
}
