import { isInHandlerOf, sectionOf } from '../../core/run-scope.ts'
import type { RunScope } from '../../core/run-scope.ts'

/** A refused call never settles, so the run has to stop waiting for the step that has made it. */
export class StepInterruptions {
  readonly #scope: RunScope
  readonly #rejects = new Map<string, (error: Error) => void>()

  constructor(scope: RunScope) {
    this.#scope = scope
  }

  /** Calls the function of a step. */
  async call(section: string, fn: () => unknown): Promise<unknown> {
    try {
      return await new Promise((resolve, reject) => {
        this.#rejects.set(section, reject)
        Promise.resolve(fn()).then(resolve, reject)
      })
    } finally {
      this.#rejects.delete(section)
    }
  }

  /** Rejects the step that the current code is in. If a callback queue has lost the async context, it may be any. */
  interruptCaller(error: Error): void {
    if (isInHandlerOf(this.#scope)) return
    const caller = sectionOf(this.#scope)
    for (const [section, reject] of this.#rejects)
      if (caller === null || section === caller) reject(error)
  }
}
