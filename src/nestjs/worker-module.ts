import type {
  DynamicModule,
  OnApplicationBootstrap,
  OnModuleDestroy,
  Provider,
} from '@nestjs/common'
import { ModulesContainer } from '@nestjs/core'
import type { Mill, Worker } from '../index.ts'
import { ClientOwner } from './client-providers.ts'
import { handlersIn } from './find-handlers.ts'
import { MILL } from './inject-mill.ts'
import { WORKER } from './inject-worker.ts'
import { MILLRACE_OPTIONS } from './options.ts'
import type { MillraceModuleOptions } from './options.ts'

class MillraceWorkerModule {}

export const workerProvider: Provider = {
  provide: WORKER,
  inject: [MILL, MILLRACE_OPTIONS, ClientOwner],
  async useFactory(mill: Mill, { worker = true }: MillraceModuleOptions, owner: ClientOwner) {
    try {
      return worker === false
        ? await stoppedWorker(mill)
        : mill.worker(worker === true ? {} : worker)
    } catch (error) {
      await owner.close()
      throw error
    }
  },
}

/** A test may have replaced the client by an object that only enqueues. */
async function stoppedWorker(mill: Partial<Mill>): Promise<Worker | null> {
  const worker = mill.worker?.()
  await worker?.stop()
  return worker ?? null
}

/** Separate from the client's module, because the client must close last and the worker stop first. */
export const workerModule: DynamicModule = {
  module: MillraceWorkerModule,
  providers: [
    {
      provide: 'MillraceWorker',
      inject: [WORKER, MILLRACE_OPTIONS, ModulesContainer, ClientOwner],
      useFactory: createHooks,
    },
  ],
}

type Injected = readonly [Worker, MillraceModuleOptions, ModulesContainer, ClientOwner]

function createHooks(
  ...[worker, { worker: options = true }, modules, owner]: Injected
): OnApplicationBootstrap & OnModuleDestroy {
  startLastAndStopFirst(modules)
  return {
    async onApplicationBootstrap() {
      if (options === false) return
      try {
        const handlers = handlersIn(modules)
        if (handlers !== undefined) await worker.use(handlers).start()
      } catch (error) {
        // Nest calls no hook after a failed start.
        await owner.close()
        throw error
      }
    },
    async onModuleDestroy() {
      if (options !== false) await worker[Symbol.asyncDispose]()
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
