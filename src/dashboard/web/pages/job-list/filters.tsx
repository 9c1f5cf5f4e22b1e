import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { OverviewAnswer } from '../../../api-types/overview.ts'
import { Select } from '../../components/select.tsx'
import { looks } from '../../store/page-looks.ts'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { DOINGS, capitalized } from '../../format/states.ts'
import { AGES, filterWords } from './jobs-wanted.ts'
import type { Wanted } from './jobs-wanted.ts'

interface FiltersProps {
  readonly wanted: Wanted
  readonly set: (wanted: Wanted) => void
}

const ANY = ['', 'Any'] as const

/** On a phone the filters collapse into one button, which shows how many are active. */
export function Filters({ wanted, set }: FiltersProps): VNode {
  const [isOpen, setOpen] = useState(false)
  const seesPayloads = useValue(session)?.seesPayloads === true
  const kinds = looks.state<OverviewAnswer>('overview').data?.kinds ?? []
  const words = filterWords(wanted)
  const change = (part: Partial<Wanted>): void => set({ ...wanted, ...part, cursor: '' })
  const states = [ANY, ...DOINGS.map((doing) => [doing, capitalized(doing)] as const)]
  const ages = [
    ANY,
    ...AGES.map(([name, text]) => [name, capitalized(text.replace('in the ', ''))] as const),
  ]
  return (
    <form class={`filters ${isOpen ? 'open' : ''}`} onSubmit={(event) => event.preventDefault()}>
      <button type="button" class="fold" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Filters{words.length === 0 ? '' : ` (${words.length})`}
      </button>
      <div class="fields">
        <Select label="State" value={wanted.state} of={states} set={(state) => change({ state })} />
        <Words
          label="Kind"
          value={wanted.kind}
          offers={kinds.map(({ kind }) => kind)}
          set={(kind) => change({ kind })}
        />
        <Words
          label="Queue"
          value={wanted.queue}
          offers={kinds.map(({ queue }) => queue)}
          set={(queue) => change({ queue })}
        />
        <Select
          label="Created"
          value={wanted.created}
          of={ages}
          set={(created) => change({ created })}
        />
        {seesPayloads ? (
          <>
            <Words label="Key" value={wanted.dedupKey} set={(dedupKey) => change({ dedupKey })} />
            <Words label="Input contains" value={wanted.text} set={(text) => change({ text })} />
          </>
        ) : null}
        {wanted.schedule === '' ? null : (
          <Chip text={`of schedule ${wanted.schedule}`} remove={() => change({ schedule: '' })} />
        )}
        {wanted.parent === '' ? null : (
          <Chip text={`called by ${wanted.parent}`} remove={() => change({ parent: '' })} />
        )}
        {wanted.error === null ? null : (
          <Chip
            text={`${wanted.error.name}: ${wanted.error.message}`}
            remove={() => change({ error: null })}
          />
        )}
        {words.length === 0 ? null : (
          <button type="button" class="quiet" onClick={() => set(clear(wanted))}>
            Clear all
          </button>
        )}
      </div>
    </form>
  )
}

export function clear(wanted: Wanted): Wanted {
  const [first] = filterWords(wanted)
  return first === undefined ? { ...wanted, cursor: '', from: '' } : clear(first[1])
}

/** A filter that came with a link and has no field. */
function Chip({ text, remove }: { text: string; remove: () => void }): VNode {
  return (
    <button type="button" onClick={remove} title={`Remove this filter: ${text}`}>
      <bdi class="name">{text}</bdi> ×
    </button>
  )
}

interface WordsProps {
  readonly label: string
  readonly value: string
  readonly offers?: readonly string[]
  readonly set: (value: string) => void
}

/** Applies on Enter, on choosing a suggestion, and on blur. Other names can be typed too. */
function Words({ label, value, offers = [], set }: WordsProps): VNode {
  const list = `offers-${label}`
  return (
    <label>
      {label}
      <input
        type="search"
        value={value}
        placeholder="Any"
        list={offers.length === 0 ? undefined : list}
        autocomplete="off"
        spellcheck={false}
        onChange={(event) => set(event.currentTarget.value.trim())}
      />
      {offers.length === 0 ? null : (
        <datalist id={list}>
          {[...new Set(offers)].map((offer) => (
            <option key={offer} value={offer} />
          ))}
        </datalist>
      )}
    </label>
  )
}
