import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { EntryResponse, JobResponse, JobPageResponse } from '../../../api-types/jobs.ts'
import type { PageResponse } from '../../../api-types/values.ts'
import { ErrorText } from '../../components/error-text.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { Moment, Sentence } from '../../components/time.tsx'
import { formatError } from '../../store/mutate.ts'
import { fetchApi } from '../../store/fetch-api.ts'
import { notice } from '../../store/notice.ts'
import { durationText } from '../../format/duration.ts'
import { entryText } from './entry-text.ts'
import { RunStrip } from './strip.tsx'

interface HistoryProps extends Pick<JobPageResponse, 'job' | 'journal'> {
  readonly isWorkflow: boolean
}

/** Every run and every decision, newest first. Older ones are loaded on demand. */
export function History({ job, journal, isWorkflow }: HistoryProps): VNode {
  const [older, setOlder] = useState<PageResponse<EntryResponse> | null>(null)
  const newest = journal.items
  // New entries move the others down, so an older page may start with some that are already shown.
  const known = new Set(newest.map(entryKey))
  const entries = [
    ...newest.map((entry) => withLastRun(entry, job)),
    ...(older?.items ?? []).filter((entry) => !known.has(entryKey(entry))),
  ]
  const next = older === null ? journal.next : older.next
  const opened = entries.findIndex(({ error }) => error !== null)

  async function loadMore(cursor: string): Promise<void> {
    try {
      const path = `jobs/${job.id}/journal?cursor=${encodeURIComponent(cursor)}`
      const { data } = await fetchApi<PageResponse<EntryResponse>>(path)
      if (data !== null) setOlder({ ...data, items: [...(older?.items ?? []), ...data.items] })
    } catch (error) {
      notice.set({ text: `Could not load older entries: ${formatError(error)}`, isError: true })
    }
  }

  return (
    <section>
      <h2>History</h2>
      {/* Next to waits of days, all runs of a workflow would be one dot. */}
      {isWorkflow ? null : <RunStrip job={job} journal={{ ...journal, items: entries, next }} />}
      <ol class="log">
        {entries.map((entry, at) => (
          <Entry
            key={entryKey(entry)}
            entry={entry}
            isOpen={at === opened}
            isWorkflow={isWorkflow}
          />
        ))}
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
      {next === null ? null : (
        <button type="button" class="more" onClick={() => void loadMore(next)}>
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

function entryKey({ at, outcome, run }: EntryResponse): string {
  return `${at} ${outcome} ${run}`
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
