/**
 * The NestJS integration: an injectable client, and decorators that make provider methods job
 * handlers. Start with `MillraceModule`.
 *
 * @packageDocumentation
 */

export { MillraceModule } from './millrace-module.ts'
export { InjectMill, MILL } from './inject-mill.ts'
export { InjectWorker, WORKER } from './inject-worker.ts'
export { Deliver, Handle, HandleMany } from './decorators.ts'
export type { HandlerDecorator } from './decorators.ts'
export { findHandlers } from './find-handlers.ts'
export { MILLRACE_OPTIONS } from './options.ts'
export type { MillraceModuleOptions } from './options.ts'
