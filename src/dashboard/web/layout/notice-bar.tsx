import type { VNode } from 'preact'
import { notice } from '../store/notice.ts'
import { useValue } from '../store/value.ts'

/** Shows the result of the last action, and how to undo it. It overlays the page, so that nothing moves. */
export function NoticeBar(): VNode {
  const said = useValue(notice)
  const goBack = (): void => {
    notice.set(null)
    said?.back?.run()
  }
  return (
    // Always rendered: screen readers announce only what is added to an existing live region.
    <div class={said === null ? '' : 'notice'} role="status">
      {said === null ? null : (
        <>
          <span>{said.text}</span>
          {said.back === undefined ? null : (
            <button type="button" onClick={goBack}>
              {said.back.label}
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
