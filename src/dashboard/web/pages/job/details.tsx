import type { ComponentChildren, VNode } from 'preact'
import { formatNumber } from '../../../../core/numbers.ts'
import type { JobPageResponse } from '../../../api-types/jobs.ts'
import { RelativeTime, Moment, ZonedMoment } from '../../components/time.tsx'
import { Name } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { percentileText } from '../../format/duration.ts'
import { pluralize } from '../../format/numbers.ts'

type Job = JobPageResponse['job']

export function JobDetails({
  job,
  parent,
  hook,
  scheduleTimezone = 'UTC',
}: Pick<JobPageResponse, 'job' | 'parent' | 'scheduleTimezone'> & {
  hook: JobPageResponse['hook']
}): VNode {
  const links = useValue(session)?.links
  return (
    <section>
      <h2>Details</h2>
      <dl class="facts">
        <Detail name="Parent">{parent === null ? null : <RelatedJob of={parent} />}</Detail>
        <Detail name="Hook">{hook === undefined ? null : <RelatedJob of={hook} />}</Detail>
        <Detail name="Queue">
          <Link page="queues" of={job.queue}>
            <bdi>{job.queue}</bdi>
          </Link>
        </Detail>
        <Detail name="Group">
          {typeof job.group === 'string' ? (
            <Link page="queues" of={job.queue} hidden={{ group: job.group }}>
              <bdi>{job.group}</bdi>
            </Link>
          ) : job.group === null ? (
            <span class="faint">hidden</span>
          ) : null}
        </Detail>
        <Detail name="Priority">{job.priority} (0 is highest)</Detail>
        <Detail name="Key">
          {job.dedupKey === null ? null : <bdi class="mono">{job.dedupKey}</bdi>}
        </Detail>
        <Detail name="Schedule">
          {job.schedule === null ? null : (
            <>
              <Link page="schedules" of={job.schedule.name}>
                <bdi>{job.schedule.name}</bdi>
              </Link>
              , for <ZonedMoment at={job.schedule.boundary} timezone={scheduleTimezone} />
            </>
          )}
        </Detail>
        <Detail name="Created">
          <Moment at={job.createdAt} />, <RelativeTime at={job.createdAt} />
        </Detail>
        <Detail name="Runs">{formatNumber(job.run)}</Detail>
        <Detail name="Failures">
          {job.failures} of {job.failureLimit}
        </Detail>
        <Detail name="Crash limit">{job.crashLimit ?? null}</Detail>
        <Detail name="Worker">{job.state === 'running' ? job.worker : null}</Detail>
        <Detail name="Lease">
          {job.leaseEndsAt === null ? null : (
            <>
              ends at <Moment at={job.leaseEndsAt} />
            </>
          )}
        </Detail>
        <Detail name="Expires">
          {job.expiresAt === null ? null : <Moment at={job.expiresAt} />}
        </Detail>
        <Detail name="Kept until">
          {job.keptUntil === null ? null : <Moment at={job.keptUntil} />}
        </Detail>
        <Detail name="Note">{job.note}</Detail>
        <Detail name="Trace">
          {job.traceId === null ? null : <Trace id={job.traceId} link={links?.trace ?? null} />}
        </Detail>
        <Detail name="Logs">
          {links?.logs ? <a href={fillTemplate(links.logs, job)}>of this job</a> : null}
        </Detail>
      </dl>
    </section>
  )
}

/** Statistics of all jobs of its kind, for comparison. */
export function KindStats({
  name,
  of,
}: {
  name: string
  of: NonNullable<JobPageResponse['kind']>
}): VNode {
  return (
    <section>
      <h2>
        <Name>{name}</Name>, last hour
      </h2>
      <dl class="facts">
        <Detail name="Runs">
          {formatNumber(of.completed)} completed, {formatNumber(of.failed)} failed
        </Detail>
        <Detail name="Run time">
          {of.runMs === null
            ? null
            : `p50 ${percentileText(of.runMs, 'p50')}, p95 ${percentileText(of.runMs, 'p95')}`}
        </Detail>
        <Detail name="Wait">
          {of.waitMs === null ? null : `p95 ${percentileText(of.waitMs, 'p95')}`}
        </Detail>
      </dl>
    </section>
  )
}

export function Progress({ of }: { of: NonNullable<Job['progress']> }): VNode {
  const text =
    of.total === null
      ? pluralize(of.done, 'step')
      : `${formatNumber(of.done)} of ${formatNumber(of.total)}`
  return (
    <p class="progress">
      {of.total === null ? null : <progress value={of.done} max={of.total} aria-label="Progress" />}
      {text} done
      {of.message === undefined ? null : <bdi class="progress-message">{of.message}</bdi>}
    </p>
  )
}

/** Renders nothing if the value is unknown or does not apply. */
function Detail({ name, children }: { name: string; children: ComponentChildren }): VNode | null {
  if (children === null || children === undefined) return null
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  )
}

function RelatedJob({ of }: { of: NonNullable<JobPageResponse['parent']> }): VNode {
  return (
    <>
      <Link page="jobs" of={of.id}>
        <bdi>{of.kind}</bdi>
      </Link>
      , {of.state}
    </>
  )
}

function Trace({ id, link }: { id: string; link: string | null }): VNode {
  const short = <span class="mono">{id.slice(0, 8)}…</span>
  if (link === null) return <span title={id}>{short}</span>
  return <a href={link.replaceAll('{traceId}', encodeURIComponent(id))}>{short}</a>
}

function fillTemplate(link: string, { id, worker, traceId }: Job): string {
  return link
    .replaceAll('{id}', encodeURIComponent(id))
    .replaceAll('{worker}', encodeURIComponent(worker ?? ''))
    .replaceAll('{traceId}', encodeURIComponent(traceId ?? ''))
}
