import type { VNode } from 'preact'
import type {
  LimitResponse,
  RunningJobResponse,
  WorkerResponse,
} from '../../../api-types/queues.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Table } from '../../components/table.tsx'
import { RelativeTime, Moment, Since } from '../../components/time.tsx'
import { Name, ProblemTag } from '../../components/labels.tsx'
import { NameLink } from '../../components/link.tsx'
import { useMayOperate } from '../../store/session.ts'
import { cancel, force } from '../job/job-actions.ts'
import { durationText } from '../../format/duration.ts'
import { busySlotsOf } from '../../../../core/busy-slots.ts'

interface WorkerRowProps {
  readonly worker: WorkerResponse
  readonly isOpen: boolean
  readonly toggle: () => void
}

/** When expanded, it shows the running jobs, oldest first. */
export function WorkerRow({ worker, isOpen, toggle }: WorkerRowProps): VNode {
  const { busy, concurrency, isAlive, running } = worker
  const [longest] = running
  return (
    <>
      <tr class={isOpen ? 'opened' : ''}>
        <td class="k">
          <button type="button" class="opens" aria-expanded={isOpen} data-row="" onClick={toggle}>
            <Name>{worker.worker}</Name>
          </button>
          {isAlive || worker.isStopped ? null : <ProblemTag text="lost" />}
          {worker.isUnresponsive ? (
            <span class="tag retrying" title="A lease has expired, and it has not reported since">
              <Glyph name="warn" tone="retrying" /> unresponsive
            </span>
          ) : null}
        </td>
        <td data-label="seen">
          <Since at={worker.seenAt} /> ago
        </td>
        <td class="w">
          <Moment at={worker.startedAt} />
        </td>
        <td class="busy">
          <span class="gauge" aria-hidden="true">
            <i style={{ width: `${(busySlotsOf(worker) / Math.max(concurrency, 1)) * 100}%` }} />
          </span>{' '}
          {/* A client that calls `mill.claim` reports no concurrency. */}
          {concurrency === 0 ? busy : `${busySlotsOf(worker)} of ${concurrency}`}
        </td>
        <td data-label="queues">
          <Limits of={worker.queues} />
        </td>
        <td class="n w" title={worker.kinds.map(({ name }) => name).join(', ')}>
          {worker.kinds.length}
        </td>
        <td class="w">
          {longest?.startedAt ? (
            <>
              <Name>{longest.kind}</Name>{' '}
              <span class="faint">
                <Since at={longest.startedAt} />
              </span>
            </>
          ) : null}
        </td>
      </tr>
      {worker.lastStall === undefined ? null : <StallRow {...worker.lastStall} />}
      {isOpen ? (
        <tr class="detail">
          <td colSpan={7}>
            {running.length === 0 ? (
              'No running jobs.'
            ) : (
              <Running jobs={running} isAlive={isAlive} />
            )}
            {busy > running.length ? (
              <p class="dim">
                These are the oldest {running.length} of {busy}.
              </p>
            ) : null}
          </td>
        </tr>
      ) : null}
    </>
  )
}

function StallRow({ at, durationMs, jobs }: NonNullable<WorkerResponse['lastStall']>): VNode {
  return (
    <tr class="detail">
      <td colSpan={7}>
        <p>
          <Glyph name="warn" tone="retrying" /> <Since at={at} /> ago its event loop was blocked for{' '}
          {durationText(durationMs)}, or the process was suspended. Move CPU-heavy work to a worker
          thread, or raise the lease.
        </p>
        <p>
          Running at the time:
          {jobs.map(({ id, kind }, index) => (
            <span key={id}>
              {index === 0 ? ' ' : ', '}
              <NameLink page="jobs" of={id} name={kind} />
            </span>
          ))}
        </p>
      </td>
    </tr>
  )
}

function Limits({ of }: { of: readonly LimitResponse[] }): VNode {
  const text = of
    .map(({ name, limit }) => (limit === null ? name : `${name} (${limit})`))
    .join(', ')
  return <Name>{text === '' ? 'those of its kinds' : text}</Name>
}

function Running({
  jobs,
  isAlive,
}: {
  jobs: readonly RunningJobResponse[]
  isAlive: boolean
}): VNode {
  const mayOperate = useMayOperate()
  return (
    <Table
      label="Running jobs"
      class="running-jobs"
      columns={[
        { label: 'Kind', className: 'k' },
        { label: 'Running for', className: 'n' },
        { label: 'Lease ends', className: 'w' },
        mayOperate ? { label: 'Action', className: 'act' } : null,
      ]}
    >
      {jobs.map((job) => (
        <tr key={job.id}>
          <td class="k">
            <NameLink page="jobs" of={job.id} name={job.kind} />
          </td>
          <td class="n">{job.startedAt === null ? null : <Since at={job.startedAt} />}</td>
          <td class="w">
            {isAlive ? <RelativeTime at={job.leaseEndsAt} /> : <Moment at={job.leaseEndsAt} />}
          </td>
          {mayOperate ? (
            <td class="act">
              {job.cancelRequestedAt === null ? (
                <button type="button" onClick={() => void cancel(job)}>
                  Cancel
                </button>
              ) : (
                <button
                  type="button"
                  title="Cancellation was requested"
                  onClick={() => void force(job)}
                >
                  Force
                </button>
              )}
            </td>
          ) : null}
        </tr>
      ))}
    </Table>
  )
}
