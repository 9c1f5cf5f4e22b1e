import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Glyph } from '../../components/glyph.tsx'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import type { JobFilters } from './job-filters.ts'

interface SearchBoxProps {
  readonly filters: JobFilters
  readonly set: (filters: JobFilters) => void
  /** Runs the current search again. */
  readonly repeat: () => void
}

/** A new search covers all states and times, because the user rarely knows what became of the job. */
export function SearchBox({ filters, set, repeat }: SearchBoxProps): VNode {
  const [text, setText] = useState(filters.search)
  const seesPayloads = useValue(session)?.seesPayloads === true
  useEffect(() => setText(filters.search), [filters.search])

  function submit(event: Event): void {
    event.preventDefault()
    const search = text.trim()
    if (search === filters.search) repeat()
    else set({ ...filters, search, cursor: '', ...(search !== '' && { state: '', from: '' }) })
  }

  return (
    <form class="job-search" role="search" aria-label="Jobs" onSubmit={submit}>
      <Glyph name="find" />
      <input
        type="search"
        aria-label="Search jobs"
        placeholder={seesPayloads ? 'Id, key, orderId=4711, JSON or text' : 'Job id'}
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={({ currentTarget: { value } }) => setText(value)}
      />
      <button type="submit" class="main">
        Search
      </button>
    </form>
  )
}
