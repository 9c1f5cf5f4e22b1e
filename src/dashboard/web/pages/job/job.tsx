import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { shortMessage } from '../../format/errors.ts'
import { countText } from '../../../../core/format/quantities.ts'
import type {
  DocumentResponse,
  JobDetailsResponse,
  JobPageResponse,
} from '../../../api-types/jobs.ts'
import { Page } from '../../layout/page.tsx'
import { CopyButton } from '../../components/copy-button.tsx'
import { Document } from '../../components/document.tsx'
import { Sentence, useTimeContext, Moment } from '../../components/time.tsx'
import { State } from '../../components/labels.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { formatError } from '../../store/mutate.ts'
import { queryState, useQuery } from '../../store/use-query.ts'
import { session, useCommand } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { isRefusal, statusOf } from '../../format/states.ts'
import { Actions } from './actions.tsx'
import { Children } from './children.tsx'
import { Acknowledgement, BlockedMessages } from './dead-notes.tsx'
import { explainJob } from './explain-job.ts'
import { JobDetails, KindStats, Progress } from './details.tsx'
import { History } from './history.tsx'
import { Log } from './log.tsx'
import { NoRecord } from './no-record.tsx'
import { runWarnings } from './run-warnings.ts'
import { Output } from './output.tsx'
import { Steps } from './steps.tsx'
import { Timeline } from './timeline.tsx'
import { Causes, ErrorFields, ErrorText } from '../../components/error-text.tsx'
import { Glyph } from '../../components/glyph.tsx'

/** A job that has ended can still be retried, acknowledged or deleted. */
const ENDED_POLL_INTERVAL_MS = 4_000

/** The details, history and actions of one job. */
export function JobPage({ id }: { id: string }): VNode {
  const path = `jobs/${encodeURIComponent(id)}?byCause=true`
  const hasEnded = Boolean(queryState<JobPageResponse>(path).data?.job.finishedAt)
  const query = useQuery<JobPageResponse>(path, hasEnded ? ENDED_POLL_INTERVAL_MS : 0)
  const { data, error } = query
  if (error?.code === 'UNKNOWN_JOB') return <NoRecord id={id} />
  const job = data?.job
  return (
    <Page
      title={job === undefined ? 'Job' : `${job.kind}, ${statusOf(job)}`}
      heading={job === undefined ? 'Job' : <bdi>{job.kind}</bdi>}
      beside={job === undefined ? null : <State of={statusOf(job)} />}
      query={query}
      crumbs={
        <>
          <Link page="jobs">Jobs</Link> /{' '}
          {job === undefined ? null : (
            <>
              <NameLink page="jobs" query={{ kind: job.kind }} name={job.kind} /> /{' '}
            </>
          )}
          <span class="mono">{id}</span>
        </>
      }
    >
      {data === null ? null : <JobContent {...data} />}
    </Page>
  )
}

function JobContent({
  job,
  explain,
  journal,
  log,
  output,
  steps,
  signals,
  parent,
  hook,
  kind,
  scheduleTimezone,
}: JobPageResponse): VNode {
  const { now } = useTimeContext()
  // The error of an earlier run says nothing about a job that runs or has completed.
  const isFailing = job.state === 'dead' || statusOf(job) === 'retrying'
  const isWorkflow = steps.items.length > 0 || explain.runningSteps !== undefined
  const command = useCommand(`jobs ${isWorkflow ? 'steps' : 'journal'} ${job.id}`)
  return (
    <>
      <p class="why">
        <Sentence text={explainJob({ job, explain, hook }, now, steps.items)} />{' '}
        {kind?.error !== undefined && kind.sameError > 1 && isFailing ? (
          <>
            <Link page="failures" query={{ kind: job.kind, error: kind.error.id }}>
              {countText({ value: kind.sameError, exact: kind.error.exact })} runs of this kind
            </Link>{' '}
            had the same error in the last hour.
          </>
        ) : null}
      </p>
      <BlockedMessages job={job} explain={explain} />
      <Acknowledgement job={job} />
      {isFailing || job.state === 'completed' ? <LastError job={job} journal={journal} /> : null}
      {statusOf(job) === 'refused' ? <Refusal journal={journal} /> : null}
      {runWarnings({ job, journal, kind }, now).map((text) => (
        <p class="run-warning">{text}</p>
      ))}
      {job.progress === null ? null : <Progress of={job.progress} />}
      <Actions
        job={job}
        explain={explain}
        steps={steps}
        parent={parent}
        hasHook={hook !== undefined}
      />
      {isWorkflow ? <Timeline key={job.id} {...{ job, explain, journal, steps }} /> : null}
      <div class="cols">
        <div>
          {output === undefined ? null : <Output key={job.id} id={job.id} of={output} />}
          {isWorkflow ? <Steps job={job} explain={explain} steps={steps} /> : null}
          <Signals signals={signals} />
          {isWorkflow ? <Children parent={job.id} /> : null}
          {log === null || log.items.length === 0 ? null : (
            <Log key={job.id} job={job} newest={log} />
          )}
          <History job={job} journal={journal} isWorkflow={isWorkflow} />
          <Documents job={job} />
        </div>
        <aside>
          <JobDetails job={job} parent={parent} hook={hook} scheduleTimezone={scheduleTimezone} />
          {kind === null ? null : <KindStats name={job.kind} of={kind} />}
          {command === null ? null : (
            <section>
              <div class="h">
                <h2>On the command line</h2>
                <CopyButton text={command} />
              </div>
              <pre class="wrap" tabIndex={0}>
                {command}
              </pre>
            </section>
          )}
        </aside>
      </div>
    </>
  )
}

const PARTS = [
  ['input', 'Input'],
  ['result', 'Result'],
  ['carry', 'Carry'],
  ['attachment', 'Attachment'],
] as const

type PartName = (typeof PARTS)[number][0]

function Documents({ job }: { job: JobDetailsResponse }): VNode {
  const [requested, setRequested] = useState<readonly PartName[]>([])
  const seesPayloads = useValue(session)?.seesPayloads === true
  if (!seesPayloads) {
    return (
      <section>
        <h2>Input</h2>
        <p class="dim">You do not have permission to see inputs, results and logs.</p>
      </section>
    )
  }
  return (
    <>
      {PARTS.map(([part, title]) => {
        const stored = job[part]
        if (stored === null) return null
        const props = {
          title,
          of: stored,
          load: () => setRequested([...requested, part]),
          error: null,
        }
        return stored.text === null && requested.includes(part) ? (
          <FullDocument key={part} id={job.id} part={part} {...props} />
        ) : (
          <Document key={part} {...props} />
        )
      })}
    </>
  )
}

const FULL_INTERVAL_MS = 5_000

/** It is polled, because a merge, a run or a retry changes documents. */
function FullDocument({
  id,
  part,
  title,
  of,
}: {
  id: string
  part: PartName
  title: string
  of: DocumentResponse
}): VNode {
  const { data, error, refetch } = useQuery<JobPageResponse>(
    `jobs/${id}?full=true`,
    FULL_INTERVAL_MS,
  )
  const full = error === null ? data?.job[part] : null
  return (
    <Document title={title} of={full ?? of} load={refetch} error={error && formatError(error)} />
  )
}

/** The error of the last run, without its stack. */
function LastError({ job, journal }: Pick<JobPageResponse, 'job' | 'journal'>): VNode | null {
  const error = journal.items.find((entry) => entry.run === job.run && entry.error !== null)?.error
  if (error === undefined || error === null) return null
  return (
    <div class="last-error" role="group" aria-label="Last error">
      {job.state === 'completed' ? (
        <p>This error came after its transaction had completed the job, so nothing was retried.</p>
      ) : null}
      <p>
        <bdi class="b">{error.name}</bdi> <ErrorFields of={error} />
      </p>
      <p class="message" dir="auto">
        {shortMessage(error.message)}
      </p>
      <Causes of={error} />
    </div>
  )
}

/** The error names the cure, and its stack the call to correct. */
function Refusal({ journal }: Pick<JobPageResponse, 'journal'>): VNode | null {
  const error = journal.items.find(isRefusal)?.error ?? null
  if (error === null) return null
  return (
    <div class="last-error" role="group" aria-label="Last error">
      <ErrorText error={error} isOpen={false} />
    </div>
  )
}

/** The signals that arrived. One that stays unread often has a misspelled name. */
function Signals({ signals }: Pick<JobPageResponse, 'signals'>): VNode | null {
  if (signals.length === 0) return null
  return (
    <section>
      <h2>Latest signals</h2>
      <ol class="log" aria-label="Signals">
        {signals.toReversed().map(({ name, sentAt, isRead }, at) => (
          <li key={at}>
            {isRead ? <Glyph name="completed" /> : <Glyph name="warn" tone="retrying" />}
            <div class="what">
              <bdi class="b">{name}</bdi>{' '}
              <span class="dim">{isRead ? 'was read' : 'has not been read by a wait'}</span>
            </div>
            <div class="t">
              <Moment at={sentAt} exact />
            </div>
          </li>
        ))}
      </ol>
    </section>
  )
}
