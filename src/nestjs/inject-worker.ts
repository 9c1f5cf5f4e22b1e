import { Inject } from '@nestjs/common'

/** The injection token of the worker, for `inject` and `app.get`. */
export const WORKER: symbol = Symbol.for('millrace.worker')

/**
 * Injects the worker of the module, for `set`, `pause` and `resume`. The module starts and stops
 * it. With `worker: false` it is already stopped, so these calls have no effect.
 *
 * @example
 * ```ts
 * import { Injectable } from '@nestjs/common'
 * import type { Worker } from 'millrace'
 * import { InjectWorker } from 'millrace/nestjs'
 *
 * @Injectable()
 * class Maintenance {
 *   constructor(@InjectWorker() private readonly worker: Worker) {}
 * }
 * ```
 */
export function InjectWorker(): PropertyDecorator & ParameterDecorator {
  return Inject(WORKER)
}
