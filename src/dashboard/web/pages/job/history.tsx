import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { EntryResponse, JobResponse, JobPageResponse } from '../../../api-types/jobs.ts'
import type { PageResponse } from '../../../api-types/values.ts'
import { ErrorText } from '../../components/error-text.tsx'
import { ErrorMessage } from '../../components/fields.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { Moment, Sentence } from '../../components/time.tsx'
import { durationText } from '../../format/duration.ts'
import { isRefusal, statusOf } from '../../format/states.ts'
import { entryText } from './entry-text.ts'
import { RunStrip } from './strip.tsx'
import { usePart } from './use-part.ts'

interface HistoryProps extends Pick<JobPageResponse, 'job' | 'journal'> {
  readonly isWorkflow: boolean
}

/** Every run and every decision, newest first. Older ones are loaded on demand. */
export function History({ job, journal, isWorkflow }: HistoryProps): VNode {
  const [pages, setPages] = useState(0)
  const { data: older, error } = usePart({
    key: `older entries ${job.id} ${journal.next} ${pages}`,
    isEnabled: pages > 0,
    async read(get) {
      const items: EntryResponse[] = []
      let cursor = journal.next
      for (let count = 0; count < pages && cursor !== null; count += 1) {
        const path = `jobs/${job.id}/journal?cursor=${encodeURIComponent(cursor)}`
        const page: PageResponse<EntryResponse> | null = await get(path)
        items.push(...(page?.items ?? []))
        cursor = page?.next ?? null
      }
      return { from: journal.next, items, next: cursor }
    },
  })
  const newest = journal.items.map((entry) => withLastRun(entry, job))
  const entries = [...newest, ...(older?.items ?? [])]
  // New entries push others off the first page. Those are missing until the older pages are loaded again.
  const hasGap = older !== null && older.from !== journal.next
  const next = older === null ? journal.next : older.next
  const opened = entries.find((entry) => entry.error !== null)
  // The top of the page has the error of the current refusal.
  const shownAbove = statusOf(job) === 'refused' ? newest.find(isRefusal) : undefined
  const toRow = (entry: EntryResponse, at: number): VNode => (
    <Entry
      key={errorKey(entry) ?? at}
      entry={entry === shownAbove ? { ...entry, error: null } : entry}
      isOpen={entry === opened}
      isWorkflow={isWorkflow}
    />
  )

  return (
    <section>
      <h2>History</h2>
      {/* Next to waits of days, all runs of a workflow would be one dot. */}
      {isWorkflow ? null : <RunStrip job={job} journal={{ ...journal, items: entries, next }} />}
      <ol class="log">
        {newest.map(toRow)}
        {hasGap ? <Gap /> : null}
        {older?.items.map(toRow)}
        {next === null ? (
          <li>
            <Glyph name="due" />
            <div>
              <b>Enqueued</b>
            </div>
            <div class="t">
              <Moment at={job.createdAt} exact />
            </div>
          </li>
        ) : null}
      </ol>
      <ErrorMessage>{error && `Could not load older entries: ${error}`}</ErrorMessage>
      {next === null ? null : (
        <button type="button" class="more" onClick={() => setPages(pages + 1)}>
          Show older entries
        </button>
      )}
    </section>
  )
}

/** The final entry of a job has no run times: those are stored on the job. */
function withLastRun(
  entry: EntryResponse,
  { startedAt, finishedAt, run, worker }: JobResponse,
): EntryResponse {
  const isEnd = entry.at === finishedAt && entry.run === run && entry.startedAt === null
  if (!isEnd || startedAt === null) return entry
  return { ...entry, startedAt, worker, durationMs: Date.parse(finishedAt) - Date.parse(startedAt) }
}

/** An expanded error must stay expanded when its row moves. Other entries have no state, and nothing that identifies them. */
function errorKey({ at, outcome, run, error }: EntryResponse): string | null {
  return error === null ? null : `${at} ${outcome} ${run}`
}

function Gap(): VNode {
  return (
    <li>
      <Glyph name="due" />
      <div class="dim">Loading the entries in between…</div>
    </li>
  )
}

interface EntryProps {
  readonly entry: EntryResponse
  readonly isOpen: boolean
  readonly isWorkflow: boolean
}

function Entry({ entry, isOpen, isWorkflow }: EntryProps): VNode {
  const { glyph, tone, title, detail } = entryText(entry, isWorkflow)
  const { durationMs, worker, error, dueAt, note } = entry
  const isAgain = dueAt !== null && entry.outcome !== 'rescheduled' && entry.outcome !== 'redriven'
  return (
    <li>
      <Glyph name={glyph} tone={tone ?? glyph} />
      <div class="what">
        <b>
          <Sentence text={title} />
        </b>{' '}
        {durationMs === null ? null : <span class="dim">after {durationText(durationMs)} </span>}
        {worker === null ? null : <span class="faint">in {worker}</span>}
        {isAgain ? (
          <span class="faint">
            , {glyph === 'suspended' ? 'resumes by' : 'runs again at'} <Moment at={dueAt} />
          </span>
        ) : null}
      </div>
      <div class="t">
        <Moment at={entry.at} exact />
      </div>
      {detail === null ? null : <p class="d">{detail}</p>}
      {note === null ? null : <p class="d">{note}</p>}
      {error === null ? null : <ErrorText error={error} isOpen={isOpen} />}
    </li>
  )
}
