import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { OverviewResponse } from '../../../api-types/overview.ts'
import { Select } from '../../components/select.tsx'
import { OVERVIEW_PATH } from '../../store/overview-path.ts'
import { queryState } from '../../store/use-query.ts'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { capitalized } from '../../../../core/format/sentence.ts'
import { STATE_FILTERS } from '../../format/states.ts'
import { AGES } from '../../format/parameters.ts'
import { useDraft } from '../../store/use-draft.ts'
import { activeFilters } from './job-filters.ts'
import type { ActiveFilter, FilterName, JobFilters } from './job-filters.ts'

interface FiltersProps {
  readonly filters: JobFilters
  readonly set: (filters: JobFilters) => void
}

const ANY = ['', 'Any'] as const
const WITH_FIELD: ReadonlySet<FilterName> = new Set(['state', 'kind', 'queue', 'created', 'search'])

/** On a phone the empty fields collapse into one button. */
export function Filters({ filters, set }: FiltersProps): VNode {
  const [isOpen, setOpen] = useState(false)
  const seesPayloads = useValue(session)?.seesPayloads === true
  const kinds = queryState<OverviewResponse>(OVERVIEW_PATH).data?.kinds ?? []
  const active = activeFilters(filters)
  const hasField = ({ name }: ActiveFilter): boolean =>
    WITH_FIELD.has(name) || (seesPayloads && (name === 'group' || name === 'dedupKey'))
  const change = (part: Partial<JobFilters>): void => set({ ...filters, ...part, cursor: '' })
  const states = [ANY, ...STATE_FILTERS.map((status) => [status, capitalized(status)] as const)]
  const ages = [
    ANY,
    ...AGES.map(([name, text]) => [name, capitalized(text.replace('in the ', ''))] as const),
  ]
  return (
    <form class={`filters ${isOpen ? 'open' : ''}`} onSubmit={(event) => event.preventDefault()}>
      <button type="button" class="fold" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Filters{active.length === 0 ? '' : ` (${active.length})`}
      </button>
      <div class="fields">
        <Select
          label="State"
          value={filters.state}
          of={states}
          set={(state) => change({ state })}
        />
        <TextFilter
          label="Kind"
          value={filters.kind}
          suggestions={kinds.map(({ kind }) => kind)}
          set={(kind) => change({ kind })}
        />
        <TextFilter
          label="Queue"
          value={filters.queue}
          suggestions={kinds.map(({ queue }) => queue)}
          set={(queue) => change({ queue })}
        />
        {seesPayloads ? (
          <TextFilter label="Group" value={filters.group} set={(group) => change({ group })} />
        ) : null}
        <Select
          label="Created"
          value={filters.created}
          of={ages}
          set={(created) => change({ created })}
        />
        {seesPayloads ? (
          <TextFilter
            label="Key"
            value={filters.dedupKey}
            set={(dedupKey) => change({ dedupKey })}
          />
        ) : null}
        {active.length === 0 ? null : (
          <button type="button" class="quiet" onClick={() => set(clear(filters))}>
            Clear all
          </button>
        )}
      </div>
      <div class="chips">
        {active.map((filter) =>
          hasField(filter) ? null : <Chip key={filter.name} {...filter} set={set} />,
        )}
      </div>
    </form>
  )
}

function clear(filters: JobFilters): JobFilters {
  const [first] = activeFilters(filters)
  return first === undefined ? filters : clear(first.without)
}

/** A button that shows a filter, and removes it. */
export function Chip({ label, without, set }: ActiveFilter & Pick<FiltersProps, 'set'>): VNode {
  return (
    <button type="button" onClick={() => set(without)} title={`Remove this filter: ${label}`}>
      <bdi class="name">{label}</bdi> ×
    </button>
  )
}

interface TextFilterProps {
  readonly label: string
  readonly value: string
  readonly suggestions?: readonly string[]
  readonly set: (value: string) => void
}

/** Applies on Enter, on choosing a suggestion, and on blur. Other names can be typed too. */
function TextFilter({ label, value, suggestions = [], set }: TextFilterProps): VNode {
  const list = `offers-${label}`
  const [draft, setDraft] = useDraft(value)
  return (
    <label>
      {label}
      <input
        type="search"
        value={draft}
        placeholder="Any"
        list={suggestions.length === 0 ? undefined : list}
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => setDraft(event.currentTarget.value)}
        onChange={(event) => set(event.currentTarget.value.trim())}
      />
      {suggestions.length === 0 ? null : (
        <datalist id={list}>
          {[...new Set(suggestions)].map((suggestion) => (
            <option key={suggestion} value={suggestion} />
          ))}
        </datalist>
      )}
    </label>
  )
}
