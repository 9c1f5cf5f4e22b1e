import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { clock } from '../clock.ts'
import { useTimeContext } from '../components/time.tsx'
import { formatTimestamps } from '../format/moment.ts'
import { formatError } from '../store/mutate.ts'
import { notice, showFailure } from '../store/notice.ts'
import { useValue } from '../store/value.ts'

const TIMEOUT_MS = 8_000
// An error takes longer to read, and an undo needs a decision.
const LONG_TIMEOUT_MS = 20_000

/** Shows the result of the last action, and how to undo it. It overlays the page, so that nothing moves. */
export function NoticeBar(): VNode {
  const current = useValue(notice)
  const timeContext = useTimeContext()
  // The notice stays while the pointer or the focus is on it. A new notice has neither.
  const [held, setHeld] = useState<typeof current>(null)
  useEffect(() => {
    if (current === null || held === current) return undefined
    const isLong = current.isError === true || current.undo !== undefined
    return clock.after(isLong ? LONG_TIMEOUT_MS : TIMEOUT_MS, () => notice.set(null))
  }, [current, held])
  const runUndo = (): void => {
    notice.set(null)
    current?.undo?.run().catch((error: unknown) => showFailure(formatError(error)))
  }
  return (
    // Always rendered: screen readers announce only what is added to an existing live region.
    <div
      class={current === null ? '' : current.isError === true ? 'notice failed' : 'notice'}
      role="status"
      onPointerMove={() => setHeld(current)}
      onPointerLeave={() => setHeld(null)}
      onFocusIn={() => setHeld(current)}
      onFocusOut={() => setHeld(null)}
    >
      {current === null ? null : (
        <>
          <span>
            {current.isError === true ? formatTimestamps(current.text, timeContext) : current.text}
          </span>
          {current.undo === undefined ? null : (
            <button type="button" onClick={runUndo}>
              {current.undo.label}
            </button>
          )}
          <button type="button" class="quiet" data-key="Escape" onClick={() => notice.set(null)}>
            Close
          </button>
        </>
      )}
    </div>
  )
}
