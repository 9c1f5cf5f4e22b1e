import type { OnApplicationShutdown, Provider } from '@nestjs/common'
import { ModulesContainer } from '@nestjs/core'
import { InvalidOptionError, open } from '../index.ts'
import type { Mill } from '../index.ts'
import { MILL } from './inject-mill.ts'
import { createLogger } from './logger.ts'
import { checkModuleOptions, MILLRACE_OPTIONS } from './options.ts'
import type { MillraceModuleOptions } from './options.ts'

/** Closes only a client that it opened: a test that overrides `MILL` keeps its own. */
export class ClientOwner implements OnApplicationShutdown {
  #mill: Mill | undefined

  async open(options: MillraceModuleOptions): Promise<Mill> {
    checkModuleOptions(options)
    const { database, worker: _worker, logger = createLogger(), ...others } = options
    this.#mill = await open(database, { ...others, logger })
    return this.#mill
  }

  async close(): Promise<void> {
    await this.#mill?.close()
  }

  // Nest's last lifecycle hook. Until the HTTP server has closed, requests may enqueue.
  onApplicationShutdown(): Promise<void> {
    return this.close()
  }
}

export const clientProviders: readonly Provider[] = [
  ClientOwner,
  {
    provide: MILL,
    inject: [ClientOwner, MILLRACE_OPTIONS, ModulesContainer],
    useFactory(owner: ClientOwner, options: MillraceModuleOptions, modules: ModulesContainer) {
      checkSingleImport(modules)
      return owner.open(options)
    },
  },
]

// With two clients under one token, the order of imports would decide where a job is stored.
function checkSingleImport(modules: ModulesContainer): void {
  const { length } = [...modules.values()].filter((module) => module.hasProvider(MILLRACE_OPTIONS))
  if (length === 1) return
  throw new InvalidOptionError(
    'imports',
    `MillraceModule ${length} times`,
    'call forRoot or forRootAsync once, in the root module. Every module can then inject the client.',
  )
}
