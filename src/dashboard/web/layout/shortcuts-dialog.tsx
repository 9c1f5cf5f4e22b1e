import type { VNode } from 'preact'
import { Dialog, DialogActions } from '../components/dialog.tsx'
import { shortcutsEnabled } from '../store/settings.ts'
import { useValue } from '../store/value.ts'

const SHORTCUTS: readonly (readonly [keys: string, action: string])[] = [
  ['/', 'Search'],
  ['1 … 9 0', 'Go to a page'],
  ['j k', 'Next, previous row'],
  ['Enter', 'Open the row'],
  ['x', 'Select the row'],
  ['a', 'Select all matching jobs'],
  ['n', 'Enqueue a job'],
  ['r c', 'Retry, cancel the selected jobs'],
  ['s', 'Send a signal to the workflow, or to the selected ones'],
  ['[ ]', 'Newer, older page of a list'],
  ['p', 'Turn auto-refresh on or off'],
  ['?', 'This list'],
  ['Esc', 'Close, clear the selection'],
]

export function ShortcutsDialog({ close }: { close: () => void }): VNode {
  const isEnabled = useValue(shortcutsEnabled) === 'on'
  return (
    <Dialog title="Keyboard shortcuts" close={close}>
      <dl class="keys">
        {SHORTCUTS.map(([keys, action]) => (
          <div key={keys}>
            <dt>
              {keys.split(' ').map((key) => (key === '…' ? ' … ' : <kbd key={key}>{key}</kbd>))}
            </dt>
            <dd>{action}</dd>
          </div>
        ))}
      </dl>
      <label class="check">
        <input
          type="checkbox"
          checked={isEnabled}
          onChange={() => shortcutsEnabled.set(isEnabled ? 'off' : 'on')}
        />
        Enable single-key shortcuts
      </label>
      <DialogActions close={close} />
    </Dialog>
  )
}
