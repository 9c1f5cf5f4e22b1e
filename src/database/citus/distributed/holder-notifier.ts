import type { WakeHint } from '../../notifier/hint.ts'
import { createMemberNotifier } from '../../notifier/member-notifier.ts'
import type { Notifier } from '../../notifier/notifier.ts'
import type { Holder } from './holder.ts'
import { COORDINATOR_GROUP } from './node.ts'

/** Hints arrive on the holder, and the messages of channels on the coordinator. */
export function createHolderNotifier(
  coordinator: Notifier,
  holder: Holder,
  channel: string,
): Notifier {
  const handlers = new Set<(hint: WakeHint) => void>()
  let own = coordinator
  let detach: (() => void) | undefined

  function deliver(hint: WakeHint): void {
    for (const handler of handlers) handler(hint)
  }

  function attach(): void {
    const { node } = holder
    detach?.()
    if (node.group !== COORDINATOR_GROUP) {
      own = createMemberNotifier(node.acquireNotifier().get(), channel)
      own.subscribe(deliver)
      detach = () => {
        void own.close()
        node.releaseNotifier()
        own = coordinator
        detach = undefined
      }
    }
    deliver({ type: 'resync' })
  }

  function close(): Promise<void> {
    holder.onMove = undefined
    handlers.clear()
    detach?.()
    return coordinator.close()
  }

  coordinator.subscribe(deliver)
  holder.onMove = attach
  attach()
  return {
    subscribe(handler) {
      const subscription = (hint: WakeHint): void => handler(hint)
      handlers.add(subscription)
      return () => handlers.delete(subscription)
    },
    listen: (name, listener) => coordinator.listen(name, listener),
    get isListening() {
      return own.isListening && coordinator.isListening
    },
    get problem() {
      return coordinator.problem ?? own.problem
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}
