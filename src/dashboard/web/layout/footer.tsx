import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { session } from '../store/session.ts'
import { theme, zone } from '../store/settings.ts'
import { useValue } from '../store/value.ts'
import type { Value } from '../store/value.ts'
import { ShortcutsDialog } from './shortcuts-dialog.tsx'

const TIMES = [
  ['utc', 'UTC'],
  ['local', 'Local'],
] as const
const THEMES = [
  ['system', 'System'],
  ['light', 'Light'],
  ['dark', 'Dark'],
] as const

/** The current viewer, and the settings that apply to all pages. */
export function Footer(): VNode {
  const viewer = useValue(session)
  const [areShortcutsOpen, setShortcutsOpen] = useState(false)
  const by = viewer?.by === null || viewer?.by === undefined ? '' : ` as ${viewer.by}`
  return (
    <footer>
      <Choice label="Times" of={zone} choices={TIMES} />
      <Choice label="Theme" of={theme} choices={THEMES} />
      <button type="button" class="quiet" data-key="?" onClick={() => setShortcutsOpen(true)}>
        Shortcuts <kbd>?</kbd>
      </button>
      {viewer === null ? null : (
        <span class="who">
          {viewer.level === 'view' ? `Read-only${by}` : `Signed in${by}`}. Millrace {viewer.version}
        </span>
      )}
      {areShortcutsOpen ? <ShortcutsDialog close={() => setShortcutsOpen(false)} /> : null}
    </footer>
  )
}

interface ChoiceProps<T extends string> {
  readonly label: string
  readonly of: Value<T>
  readonly choices: readonly (readonly [choice: T, text: string])[]
}

function Choice<T extends string>({ label, of, choices }: ChoiceProps<T>): VNode {
  const chosen = useValue(of)
  return (
    <fieldset class="choice">
      <legend>{label}</legend>
      {choices.map(([choice, text]) => (
        <button
          key={choice}
          type="button"
          aria-pressed={choice === chosen}
          onClick={() => of.set(choice)}
        >
          {text}
        </button>
      ))}
    </fieldset>
  )
}
