import { AsyncResource } from 'node:async_hooks'

/**
 * An async resource that only holds a context, and so never keeps the process alive. Without
 * `hasRef`, `jest --detectOpenHandles` reports it as open until it is garbage collected.
 */
export class ContextResource extends AsyncResource {
  hasRef(): boolean {
    return false
  }
}
