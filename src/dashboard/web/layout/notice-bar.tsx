import type { VNode } from 'preact'
import { notice } from '../store/notice.ts'
import { useValue } from '../store/value.ts'

/** Shows the result of the last action, and how to undo it. It overlays the page, so that nothing moves. */
export function NoticeBar(): VNode {
  const current = useValue(notice)
  const runUndo = (): void => {
    notice.set(null)
    current?.undo?.run()
  }
  return (
    // Always rendered: screen readers announce only what is added to an existing live region.
    <div class={current === null ? '' : 'notice'} role="status">
      {current === null ? null : (
        <>
          <span>{current.text}</span>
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
