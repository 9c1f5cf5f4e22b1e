import { useLayoutEffect, useReducer } from 'preact/hooks'
import { clock } from '../clock.ts'
import { ask } from './ask.ts'
import { createLooks } from './looks.ts'
import type { Looks, LookState } from './looks.ts'
import { createValue } from './value.ts'
import type { Value } from './value.ts'

export const looks: Looks = createLooks({ ask, clock })

/** Whether the viewer stopped the updates. */
export const isPaused: Value<boolean> = createValue(false)

isPaused.listen(() => looks.hold('paused', isPaused.get()))
document.addEventListener('visibilitychange', () => looks.hold('hidden', document.hidden))
looks.hold('hidden', document.hidden)

/** Polls a query while the component is mounted, at most once per `minIntervalMs`. */
export function useLook<T>(path: string, every = 0): LookState<T> {
  const [, redraw] = useReducer<number, void>((count) => count + 1, 0)
  useLayoutEffect(() => looks.watch(path, () => redraw(), every), [path, every])
  return looks.state<T>(path)
}
