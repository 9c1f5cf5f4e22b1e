import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { NamesResponse, OverviewResponse } from '../../api-types/overview.ts'
import { clock } from '../clock.ts'
import { Glyph } from '../components/glyph.tsx'
import { fetchApi } from '../store/fetch-api.ts'
import { OVERVIEW_PATH } from '../store/overview-path.ts'
import { queryState, usePolling } from '../store/use-query.ts'
import { navigate } from '../store/route.ts'
import { session } from '../store/session.ts'
import { useValue } from '../store/value.ts'
import { suggest } from './suggestions.ts'
import type { Names, Suggestion } from './suggestions.ts'

const TYPING_PAUSE_MS = 150

/** The names that may match. While the server is asked, they are those of the overview and of its last response. */
function useNames(text: string): Names {
  const { data } = usePolling<Names>({
    key: `names ${text}`,
    isEnabled: text !== '',
    async load(_previous, signal) {
      // The next keystroke aborts the signal, so the request is not sent.
      await new Promise<void>((resolve) => clock.after(TYPING_PAUSE_MS, resolve))
      const { data, at } = await fetchApi<NamesResponse>('names', { body: { text }, signal })
      return { data: data?.names ?? [], at, refreshMs: 10_000 }
    },
  })
  const last = useRef<Names>([])
  last.current = data ?? last.current
  const kinds = queryState<OverviewResponse>(OVERVIEW_PATH).data?.kinds ?? []
  return [
    ...kinds.map(({ kind }) => ({ type: 'kind', name: kind }) as const),
    ...kinds.map(({ queue }) => ({ type: 'queue', name: queue }) as const),
    ...last.current,
  ]
}

/** Finds a job by its id, other items by name, and jobs by their key or input. */
export function Search(): VNode {
  const [text, setText] = useState('')
  const [chosen, choose] = useState(0)
  const [isOpen, setOpen] = useState(false)
  const input = useRef<HTMLInputElement>(null)
  const seesPayloads = useValue(session)?.seesPayloads === true
  const names = useNames(isOpen ? text.trim() : '')
  const found = isOpen ? suggest(text, names, seesPayloads) : []

  function open(suggestion: Suggestion | undefined): void {
    if (suggestion === undefined) return
    setText('')
    setOpen(false)
    input.current?.blur()
    navigate(suggestion.url, suggestion.hidden)
  }

  function press(event: KeyboardEvent): void {
    const { key } = event
    if (key === 'ArrowDown') choose(Math.min(chosen + 1, found.length - 1))
    else if (key === 'ArrowUp') choose(Math.max(chosen - 1, 0))
    else if (key === 'Enter') open(found[chosen])
    else if (key === 'Escape') input.current?.blur()
    else return
    event.preventDefault()
  }

  return (
    <div class="search">
      <Glyph name="find" />
      <input
        ref={input}
        type="text"
        role="combobox"
        aria-label="Find a job, kind or queue"
        aria-expanded={found.length > 0}
        aria-controls="found"
        aria-autocomplete="list"
        aria-activedescendant={found.length > 0 ? `found-${chosen}` : undefined}
        placeholder={
          seesPayloads ? 'Find by id, key, orderId=4711, text or name' : 'Find by id or name'
        }
        autocomplete="off"
        spellcheck={false}
        data-key="/"
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value)
          choose(0)
          setOpen(true)
        }}
        onFocus={() => setOpen(true)}
        onBlur={() => setOpen(false)}
        onKeyDown={press}
      />
      <kbd aria-hidden="true">/</kbd>
      <ul id="found" role="listbox" aria-label="Suggestions" hidden={found.length === 0}>
        {found.map((suggestion, at) => (
          <li
            key={`${suggestion.category} ${suggestion.name}`}
            id={`found-${at}`}
            role="option"
            aria-selected={at === chosen}
            onMouseMove={() => choose(at)}
            // The input keeps the focus until the click is done.
            onMouseDown={(event) => event.preventDefault()}
            onClick={() => open(suggestion)}
          >
            <span class="faint">{suggestion.category}</span> <bdi>{suggestion.name}</bdi>
          </li>
        ))}
      </ul>
    </div>
  )
}
