import type { Candidate, JobSearch, Prefilter } from '../../core/contracts/job-search.ts'
import type { SearchResponse } from '../api-types/jobs.ts'
import type { Redaction } from '../secrets/redaction.ts'
import { matchesInput } from './match-input.ts'
import type { InputSearch } from './match-input.ts'
import type { Search } from './parse-search.ts'
import { lowerAscii, prefilterOf } from './prefilter.ts'
import { visibleText } from './visible-text.ts'

/** The conditions that must see a job as its viewer does. */
export interface Conditions {
  readonly search: InputSearch | undefined
  /** The filter `text`. */
  readonly text: string | undefined
  /** Whether there is a filter `dedupKey`. */
  readonly hasKey: boolean
  readonly kindChecks: readonly ((kind: string) => boolean)[]
}

/** Undefined if there is no condition. */
export function createJobSearch(
  { search, text, hasKey, kindChecks }: Conditions,
  redaction: Redaction,
): JobSearch | undefined {
  const readsInput = hasKey || (search ?? text) !== undefined
  if (!readsInput && kindChecks.length === 0) return undefined
  const prefilter: Prefilter = search === undefined ? {} : prefilterOf(search)
  const folded = (key: string): string => (prefilter.ignoresCase === true ? lowerAscii(key) : key)
  const orKey = folded(search?.type === 'text' ? search.substring : (search?.text ?? ''))

  function accepts(job: Candidate): boolean {
    if (!kindChecks.every((check) => check(job.kind))) return false
    if (!readsInput) return true
    const seen = seenOf(job, redaction)
    if (hasKey && !seen.isKeyVisible()) return false
    if (text !== undefined && !seen.input.includes(text)) return false
    if (search === undefined) return true
    const isKey = job.dedupKey !== null && folded(job.dedupKey) === orKey
    return (isKey && seen.isKeyVisible()) || matchesInput(search, seen.input)
  }

  if (text !== undefined) return { accepts, prefilter: { substring: text } }
  return { accepts, prefilter: search === undefined ? {} : { ...prefilter, orKey } }
}

/** The parts of a job that redaction leaves as they are stored. */
interface Seen {
  /** It reads the whole input again. */
  isKeyVisible(): boolean
  readonly input: string
}

function seenOf({ kind, dedupKey, input }: Candidate, redaction: Redaction): Seen {
  const shown = redaction.json(input, { kind, part: 'input' })
  return {
    isKeyVisible: () => redaction.key(dedupKey, kind, { stored: input, shown }) === dedupKey,
    input: visibleText(input, shown),
  }
}

const MAX_QUOTED_LENGTH = 120

/** How a search was understood. */
export function toSearchResponse(search: Search): SearchResponse {
  return { type: search.type, description: describe(search) }
}

function describe(search: Search): string {
  switch (search.type) {
    case 'id':
      return search.ids.length === 1
        ? `The job with the id ${search.ids.join()}`
        : `The jobs with these ${search.ids.length} ids`
    case 'field': {
      const fields = search.fields.map(({ path, value }) => `${path} is “${value}”`)
      return `Jobs with an input in which ${shortened(fields.join(' and '))}`
    }
    case 'json':
      return `Jobs whose input contains the JSON ${shortened(search.json.replaceAll(/\s+/g, ' '))}`
    case 'text':
      return `Jobs with the key “${shortened(search.substring)}”, or with this text in their input`
  }
}

function shortened(text: string): string {
  if (text.length <= MAX_QUOTED_LENGTH) return text
  return `${text.slice(0, MAX_QUOTED_LENGTH).toWellFormed()}…`
}
