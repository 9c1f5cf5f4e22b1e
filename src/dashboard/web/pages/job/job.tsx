import type { VNode } from 'preact'
import { formatNumber } from '../../../../core/numbers.ts'
import type { DocumentAnswer, JobDetailsAnswer, JobPageAnswer } from '../../../api-types/jobs.ts'
import { Page } from '../../layout/page.tsx'
import { CopyButton } from '../../components/copy-button.tsx'
import { Document } from '../../components/document.tsx'
import { Sentence, useSeen } from '../../components/time.tsx'
import { Name, State, To } from '../../components/words.tsx'
import { ask } from '../../store/ask.ts'
import { looks, useLook } from '../../store/page-looks.ts'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { doingOf } from '../../format/states.ts'
import { Actions } from './actions.tsx'
import { Children } from './children.tsx'
import { explainJob } from './explain-job.ts'
import { Facts, KindFacts, Progress } from './facts.tsx'
import { History } from './history.tsx'
import { NoRecord } from './no-record.tsx'
import { Signals } from './signals.tsx'
import { Steps } from './steps.tsx'

/** The details, history and actions of one job. */
export function JobPage({ id }: { id: string }): VNode {
  const path = `jobs/${encodeURIComponent(id)}`
  const look = useLook<JobPageAnswer>(path)
  const { data, fault } = look
  if (fault?.code === 'UNKNOWN_JOB') return <NoRecord id={id} />
  const job = data?.job
  return (
    <Page
      title={job === undefined ? 'Job' : `${job.kind}, ${doingOf(job)}`}
      heading={job === undefined ? 'Job' : <bdi>{job.kind}</bdi>}
      beside={job === undefined ? null : <State of={doingOf(job)} />}
      look={look}
      again={() => looks.again(path)}
      crumbs={
        <>
          <To page="jobs">Jobs</To> /{' '}
          {job === undefined ? null : (
            <>
              <To page="jobs" query={{ kind: job.kind }}>
                <Name>{job.kind}</Name>
              </To>{' '}
              /{' '}
            </>
          )}
          <span class="mono">{id}</span>
        </>
      }
    >
      {data === null ? null : <Known {...data} />}
    </Page>
  )
}

function Known({
  job,
  explain,
  journal,
  steps,
  signals,
  parent,
  hook,
  kind,
}: JobPageAnswer): VNode {
  const { now } = useSeen()
  // The error of an earlier run says nothing about a job that runs or has completed.
  const isInTrouble = job.state === 'dead' || job.waiting === 'retrying'
  const isWorkflow = steps.items.length > 0
  const command = `npx --no-install millrace jobs ${isWorkflow ? 'steps' : 'journal'} ${job.id}`
  return (
    <>
      <p class="why">
        <Sentence text={explainJob({ job, explain }, now)} />{' '}
        {kind !== null && kind.sameError > 1 && isInTrouble ? (
          <>
            <To page="failures" query={{ kind: job.kind }}>
              {formatNumber(kind.sameError)} runs of this kind
            </To>{' '}
            had the same error in the last hour.
          </>
        ) : null}
      </p>
      {job.progress === null ? null : <Progress of={job.progress} />}
      <Actions job={job} explain={explain} steps={steps} hasHook={hook !== undefined} />
      <div class="cols">
        <div>
          {isWorkflow ? <Steps job={job} steps={steps} /> : null}
          <Signals signals={signals} />
          {isWorkflow ? <Children parent={job.id} /> : null}
          <History job={job} journal={journal} isWorkflow={isWorkflow} />
          <Documents job={job} />
        </div>
        <aside>
          <Facts job={job} parent={parent} hook={hook} />
          {kind === null ? null : <KindFacts name={job.kind} of={kind} />}
          <section>
            <div class="h">
              <h2>On the command line</h2>
              <CopyButton text={command} />
            </div>
            <pre class="wrap" tabIndex={0}>
              {command}
            </pre>
          </section>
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

function Documents({ job }: { job: JobDetailsAnswer }): VNode {
  const seesPayloads = useValue(session)?.seesPayloads === true
  if (!seesPayloads) {
    return (
      <section>
        <h2>Input</h2>
        <p class="dim">You do not have permission to see inputs and results.</p>
      </section>
    )
  }
  const load = async (part: (typeof PARTS)[number][0]): Promise<DocumentAnswer | null> => {
    const { data } = await ask<JobPageAnswer>(`jobs/${job.id}?full=true`)
    return data?.job[part] ?? null
  }
  return (
    <>
      {PARTS.map(([part, title]) => {
        const stored = job[part]
        return stored === null ? null : (
          <Document key={part} title={title} of={stored} load={() => load(part)} />
        )
      })}
    </>
  )
}
