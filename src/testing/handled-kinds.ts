import { handledKindsOf, withHandler, withMiddleware } from '../worker/handlers.ts'
import type { HandledKind } from '../worker/handlers.ts'
import { checkMiddleware } from '../worker/middleware.ts'

/**
 * Merges one or more `defineHandlers()` results and wraps each handler in the middleware, as a
 * worker does. Throws for any other value.
 */
export function resolveHandlers(
  handlers: unknown,
  middleware: unknown,
): ReadonlyMap<string, HandledKind> {
  const outer = checkMiddleware(middleware)
  const all = [handlers].flat().flatMap((each) => [...handledKindsOf(each).values()])
  return all.map((handled) => withMiddleware(handled, outer)).reduce(withHandler, new Map())
}
