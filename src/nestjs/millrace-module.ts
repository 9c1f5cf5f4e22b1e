import { ConfigurableModuleBuilder } from '@nestjs/common'
import type { ConfigurableModuleCls, DynamicModule } from '@nestjs/common'
import { ClientOwner, clientProviders } from './client-providers.ts'
import { MILL } from './inject-mill.ts'
import { WORKER } from './inject-worker.ts'
import { MILLRACE_OPTIONS } from './options.ts'
import type { MillraceModuleOptions } from './options.ts'
import { workerModule, workerProvider } from './worker-module.ts'

const ConfigurableModule: ConfigurableModuleCls<
  MillraceModuleOptions,
  'forRoot',
  'createMillraceOptions'
> = new ConfigurableModuleBuilder<MillraceModuleOptions>({
  optionsInjectionToken: MILLRACE_OPTIONS,
})
  .setClassMethodName('forRoot')
  .setFactoryMethodName('createMillraceOptions')
  .setExtras({}, withClientAndWorker)
  .build().ConfigurableModuleClass

/**
 * The NestJS module of Millrace. It opens a client that every module can inject, and runs a worker
 * for all decorated methods. Import it once, with `forRoot` or `forRootAsync`.
 *
 * @example
 * ```ts
 * import { Module } from '@nestjs/common'
 * import { MillraceModule } from 'millrace/nestjs'
 *
 * @Module({ imports: [MillraceModule.forRoot({ database: { env: 'DATABASE_URL' } })] })
 * class AppModule {}
 * ```
 */
export class MillraceModule extends ConfigurableModule {}

function withClientAndWorker(module: DynamicModule): DynamicModule {
  return {
    ...module,
    global: true,
    imports: [...(module.imports ?? []), workerModule],
    providers: [...(module.providers ?? []), ...clientProviders, workerProvider],
    exports: [MILL, WORKER, MILLRACE_OPTIONS, ClientOwner],
  }
}
