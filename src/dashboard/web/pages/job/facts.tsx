import type { ComponentChildren, VNode } from 'preact'
import { formatNumber } from '../../../../core/numbers.ts'
import type { JobPageAnswer } from '../../../api-types/jobs.ts'
import { Distance, Moment } from '../../components/time.tsx'
import { Name, To } from '../../components/words.tsx'
import { session } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { durationText } from '../../format/duration.ts'
import { someText } from '../../format/numbers.ts'

type Job = JobPageAnswer['job']

export function Facts({
  job,
  parent,
  hook,
}: Pick<JobPageAnswer, 'job' | 'parent'> & { hook: JobPageAnswer['hook'] }): VNode {
  const links = useValue(session)?.links
  return (
    <section>
      <h2>Details</h2>
      <dl class="facts">
        <Fact name="Parent">
          {parent === null ? null : (
            <To page="jobs" of={parent.id}>
              <bdi>{parent.kind}</bdi>
            </To>
          )}
        </Fact>
        <Fact name="Hook">
          {hook === undefined ? null : (
            <>
              <To page="jobs" of={hook.id}>
                <bdi>{hook.kind}</bdi>
              </To>
              , {hook.state}
            </>
          )}
        </Fact>
        <Fact name="Queue">
          <To page="queues" of={job.queue}>
            <bdi>{job.queue}</bdi>
          </To>
        </Fact>
        <Fact name="Priority">{job.priority}; 0 is first</Fact>
        <Fact name="Key">
          {job.dedupKey === null ? null : <bdi class="mono">{job.dedupKey}</bdi>}
        </Fact>
        <Fact name="Schedule">
          {job.schedule === null ? null : (
            <>
              <To page="schedules" of={job.schedule.name}>
                <bdi>{job.schedule.name}</bdi>
              </To>
              , for <Moment at={job.schedule.boundary} />
            </>
          )}
        </Fact>
        <Fact name="Created">
          <Moment at={job.createdAt} />, <Distance at={job.createdAt} />
        </Fact>
        <Fact name="Runs">{formatNumber(job.run)}</Fact>
        <Fact name="Failures">
          {job.failures} of {job.failureLimit}
        </Fact>
        <Fact name="Crash limit">{job.crashLimit ?? null}</Fact>
        <Fact name="Worker">{job.state === 'running' ? job.worker : null}</Fact>
        <Fact name="Lease">
          {job.leaseEndsAt === null ? null : (
            <>
              ends at <Moment at={job.leaseEndsAt} />
            </>
          )}
        </Fact>
        <Fact name="Expires">{job.expiresAt === null ? null : <Moment at={job.expiresAt} />}</Fact>
        <Fact name="Kept until">
          {job.keptUntil === null ? null : <Moment at={job.keptUntil} />}
        </Fact>
        <Fact name="Note">{job.note}</Fact>
        <Fact name="Trace">
          {job.traceId === null ? null : <Trace id={job.traceId} link={links?.trace ?? null} />}
        </Fact>
        <Fact name="Logs">
          {links?.logs ? <a href={filled(links.logs, job)}>of this job</a> : null}
        </Fact>
      </dl>
    </section>
  )
}

/** Statistics of all jobs of its kind, for comparison. */
export function KindFacts({
  name,
  of,
}: {
  name: string
  of: NonNullable<JobPageAnswer['kind']>
}): VNode {
  return (
    <section>
      <h2>
        <Name>{name}</Name>, last hour
      </h2>
      <dl class="facts">
        <Fact name="Runs">
          {formatNumber(of.completed)} completed, {formatNumber(of.failed)} failed
        </Fact>
        <Fact name="Run time">
          {of.runMs === null
            ? null
            : `p50 ${durationText(of.runMs.p50)}, p95 ${durationText(of.runMs.p95)}`}
        </Fact>
        <Fact name="Wait">{of.waitMs === null ? null : `p95 ${durationText(of.waitMs.p95)}`}</Fact>
      </dl>
    </section>
  )
}

export function Progress({ of }: { of: NonNullable<Job['progress']> }): VNode {
  const text =
    of.total === null
      ? someText(of.done, 'step')
      : `${formatNumber(of.done)} of ${formatNumber(of.total)}`
  return (
    <p class="progress">
      {of.total === null ? null : <progress value={of.done} max={of.total} aria-label="Progress" />}
      {text} done
    </p>
  )
}

/** Renders nothing if the value is unknown or does not apply. */
function Fact({ name, children }: { name: string; children: ComponentChildren }): VNode | null {
  if (children === null || children === undefined) return null
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  )
}

function Trace({ id, link }: { id: string; link: string | null }): VNode {
  const short = <span class="mono">{id.slice(0, 8)}…</span>
  if (link === null) return <span title={id}>{short}</span>
  return <a href={link.replaceAll('{traceId}', encodeURIComponent(id))}>{short}</a>
}

function filled(link: string, { id, worker, traceId }: Job): string {
  return link
    .replaceAll('{id}', encodeURIComponent(id))
    .replaceAll('{worker}', encodeURIComponent(worker ?? ''))
    .replaceAll('{traceId}', encodeURIComponent(traceId ?? ''))
}
