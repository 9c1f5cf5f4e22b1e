import type { INestApplicationContext } from '@nestjs/common'
import { ContextIdFactory, ModuleRef, ModulesContainer } from '@nestjs/core'
import type { DiscoveryService } from '@nestjs/core'
import { defineHandlers, UnknownKindError } from '../index.ts'
import type { Handlers } from '../index.ts'
import { decoratedMethods } from './decorators.ts'
import type { DecoratedMethod, MethodCall } from './decorators.ts'

// Nest does not export these types by name.
type Provider = ReturnType<DiscoveryService['getProviders']>[number]
type NestModule = NonNullable<ReturnType<ModulesContainer['get']>>

/**
 * Returns the decorated methods of an application as a list of handlers, for tests or a worker of
 * your own. Throws `UnknownKindError` if two methods handle one kind.
 *
 * @example
 * ```ts
 * import type { INestApplication } from '@nestjs/common'
 * import { findHandlers } from 'millrace/nestjs'
 *
 * async function runDueJobs(app: INestApplication) {
 *   await mill.worker().use(findHandlers(app)).run({ until: 'idle' })
 * }
 * ```
 */
export function findHandlers(app: Pick<INestApplicationContext, 'get'>): Handlers<string> {
  return handlersIn(app.get(ModulesContainer, { strict: false })) ?? defineHandlers()
}

/** Undefined if no method is decorated. */
export function handlersIn(modules: ModulesContainer): Handlers<string> | undefined {
  const locations = new Map<string, string>()
  let handlers: Handlers<string> | undefined
  for (const [provider, module] of providersIn(modules)) {
    for (const decorated of decoratedMethods(provider.instance)) {
      const { kind, method, addTo } = decorated
      const location = `${String(provider.name)}.${String(method)} in ${module.name}`
      const other = locations.get(kind)
      if (other !== undefined) {
        throw new UnknownKindError(
          kind,
          `has two handlers: ${other} and ${location}. Remove one, or list the provider in one module and export it.`,
        )
      }
      locations.set(kind, location)
      handlers = addTo(handlers ?? defineHandlers(), createCall(provider, module, decorated))
    }
  }
  return handlers
}

/** An instance may have several tokens, and counts once. */
function* providersIn(modules: ModulesContainer): Iterable<readonly [Provider, NestModule]> {
  const instances = new Set<unknown>()
  for (const module of modules.values()) {
    for (const provider of [...module.providers.values(), ...module.controllers.values()]) {
      if (provider.isAlias || instances.has(provider.instance)) continue
      instances.add(provider.instance)
      yield [provider, module]
    }
  }
}

function createCall(
  provider: Provider,
  module: NestModule,
  { method, requestOf }: DecoratedMethod,
): MethodCall {
  if (provider.isDependencyTreeStatic() && !provider.isTransient) {
    const { instance } = provider
    return (...args) => instance[method](...args)
  }
  // For providers with a scope, each run or batch is a request.
  const moduleRef = module.getProviderByKey<ModuleRef>(ModuleRef).instance
  return async (...args) => {
    const context = ContextIdFactory.create()
    moduleRef.registerRequestByContextId(requestOf(...args), context)
    const instance = await moduleRef.resolve(provider.token, context)
    return instance[method](...args)
  }
}
