import type { VNode } from 'preact'
import { Dialog } from '../components/dialog.tsx'
import { singleKeys } from '../store/settings.ts'
import { useValue } from '../store/value.ts'

const KEYS: readonly (readonly [keys: string, does: string])[] = [
  ['/', 'Search'],
  ['1 … 9', 'Go to a page'],
  ['j k', 'Next, previous row'],
  ['Enter', 'Open the row'],
  ['x', 'Select the row'],
  ['r c', 'Retry, cancel the selected jobs'],
  ['s', 'Send a signal to the workflow'],
  ['[ ]', 'Newer, older page of a list'],
  ['p', 'Pause or resume updates'],
  ['?', 'This list'],
  ['Esc', 'Close, clear the selection'],
]

export function Keys({ close }: { close: () => void }): VNode {
  const areOn = useValue(singleKeys) === 'on'
  return (
    <Dialog title="Keyboard shortcuts" close={close}>
      <dl class="keys">
        {KEYS.map(([keys, does]) => (
          <div key={keys}>
            <dt>
              {keys.split(' ').map((key) => (key === '…' ? ' … ' : <kbd key={key}>{key}</kbd>))}
            </dt>
            <dd>{does}</dd>
          </div>
        ))}
      </dl>
      <label class="check">
        <input
          type="checkbox"
          checked={areOn}
          onChange={() => singleKeys.set(areOn ? 'off' : 'on')}
        />
        Enable single-key shortcuts
      </label>
      <div class="acts">
        <button type="button" onClick={close}>
          Close
        </button>
      </div>
    </Dialog>
  )
}
