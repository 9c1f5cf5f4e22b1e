import type { VNode } from 'preact'
import { createQueueMatcher } from '../../../../core/queue-patterns.ts'
import type {
  NextJobsResponse,
  QueueExistsResponse,
  QueueResponse,
  QueuesResponse,
  WorkersResponse,
  DecisionsResponse,
} from '../../../api-types/queues.ts'
import { Page } from '../../layout/page.tsx'
import { ActionButton } from '../../components/action-button.tsx'
import { showDialog } from '../../components/dialog-host.tsx'
import { Charts } from '../../components/charts/charts.tsx'
import { KindTable } from '../../components/kind-table.tsx'
import { Empty, EmptyPage, Table } from '../../components/table.tsx'
import { Moment, Since } from '../../components/time.tsx'
import { GroupName } from '../../components/labels.tsx'
import { Link, NameLink } from '../../components/link.tsx'
import { refetchAll, useQuery } from '../../store/use-query.ts'
import { session, useMayOperate } from '../../store/session.ts'
import { useValue } from '../../store/value.ts'
import { Backlog } from './backlog.tsx'
import { DefaultsDialog } from './defaults-dialog.tsx'
import { Groups } from './groups.tsx'
import { LimitsDialog } from './limits-dialog.tsx'
import { Limits } from './limits.tsx'
import { PauseDialog } from './pause-dialog.tsx'
import { endHold, resume } from './queue-actions.ts'
import { busySlotsOf } from '../../../../core/busy-slots.ts'
import type { JobResponse } from '../../../api-types/jobs.ts'
import { DecisionValues, decisionVerb, GroupText } from '../../components/decision-text.tsx'

interface QueueProps {
  readonly queue: string
  /** The name at which the list of groups starts. */
  readonly group: string
}

export function QueuePage({ queue, group }: QueueProps): VNode {
  const query = useQuery<QueueExistsResponse>(
    `queues/exists?queue=${encodeURIComponent(queue)}`,
    5_000,
  )
  const exists = query.data?.exists
  if (exists !== false) return <QueueDetails {...{ queue, group }} isKnown={exists === true} />
  return (
    <Page title={`Queue ${queue}`} heading={<bdi>{queue}</bdi>} query={query} parent="Queues">
      <EmptyPage title="No such queue">
        No job, worker, schedule or setting has this queue. <Link page="queues">Queues</Link> lists
        those in use.
      </EmptyPage>
    </Page>
  )
}

/** One queue: its limits, groups, next jobs, workers and defaults. */
function QueueDetails({ queue, group, isKnown }: QueueProps & { isKnown: boolean }): VNode {
  const seesPayloads = useValue(session)?.seesPayloads === true
  const query = useQuery<QueuesResponse>('queues')
  const path = `queues/next?queue=${encodeURIComponent(queue)}`
  const next = useQuery<NextJobsResponse>(path)
  const { data } = query
  const settings = data?.queues.find((one) => one.queue === queue)
  const kinds = (data?.kinds ?? []).filter((one) => one.queue === queue)
  const isPaused = settings !== undefined && settings.pausedSince !== null
  const limits = settings?.limits
  // The jobs of such groups count as due, but not for the oldest one.
  const hasOnlyStopped = kinds.some(({ due, oldestDueAt }) => due.value > 0 && oldestDueAt === null)
  const hasActions = data !== null && (isKnown || settings !== undefined)
  const jobs = next.data?.jobs ?? []
  const hasHiddenGroups = jobs.some((job) => job.group === null)
  return (
    <Page
      title={`Queue ${queue}`}
      heading={<bdi>{queue}</bdi>}
      query={{ ...query, refetch: () => void refetchAll() }}
      parent="Queues"
    >
      {isPaused ? <Pause of={settings} /> : null}
      {limits?.heldUntil ? (
        <p class="why">
          It is on hold until <Moment at={limits.heldUntil} />, because a run threw{' '}
          <code>RateLimited</code>.
        </p>
      ) : null}
      {limits?.isWaiting ? <Backlog queue={queue} /> : null}
      {hasActions ? <Actions queue={queue} settings={settings} /> : null}
      <section>
        <KindTable
          isOneQueue
          kinds={kinds}
          isLoading={data === null}
          pausedQueues={isPaused ? [queue] : []}
        />
      </section>
      <Charts queue={queue} />
      {limits === undefined ? null : <Limits of={limits} />}
      {seesPayloads ? (
        <Groups
          key={group}
          queue={queue}
          perGroup={limits?.effective.perGroup ?? {}}
          start={group}
          hasHidden={hasHiddenGroups}
        />
      ) : hasHiddenGroups ? (
        <section>
          <h2>Groups</h2>
          <p class="dim">You do not have permission to see groups.</p>
        </section>
      ) : null}
      <div class="cols">
        <section>
          <h2>Next to run</h2>
          {next.data !== null && jobs.length === 0 ? (
            <Empty>
              No job of this queue is due
              {hasOnlyStopped ? ', except in groups that are paused or on hold' : ''}.
            </Empty>
          ) : (
            <NextRows jobs={jobs} isLoading={next.data === null} />
          )}
        </section>
        <aside>
          <Workers queue={queue} />
          <section>
            <h2>Defaults for new jobs</h2>
            <Defaults of={settings?.defaults ?? null} />
          </section>
          <Decisions queue={queue} />
        </aside>
      </div>
    </Page>
  )
}

function Pause({ of: { pausedSince, pausedBy, pausedWhy } }: { of: QueueResponse }): VNode {
  return (
    <p class="why">
      {pausedBy === null ? 'It was paused' : `${pausedBy} paused it`} at{' '}
      {pausedSince === null ? null : <Moment at={pausedSince} />}
      {pausedWhy === null ? '.' : `: “${pausedWhy}”.`} Its jobs wait until it is resumed.
    </p>
  )
}

interface ActionsProps {
  readonly queue: string
  readonly settings: QueueResponse | undefined
}

function Actions({ queue, settings }: ActionsProps): VNode | null {
  if (!useMayOperate()) return null
  const target = { queue }
  const { pausedSince = null, defaults = null, limits } = settings ?? {}
  const { heldUntil = null, override = {}, declared = {} } = limits ?? {}
  return (
    <div class="actions">
      {pausedSince === null ? (
        dialogButton('Pause queue', (close) => <PauseDialog {...{ target, close }} />)
      ) : (
        <ActionButton class="main" send={() => resume(target, pausedSince)}>
          Resume queue
        </ActionButton>
      )}
      {heldUntil !== null && pausedSince === null ? (
        <ActionButton class="main" send={() => endHold(target, heldUntil)}>
          End hold
        </ActionButton>
      ) : null}
      {dialogButton('Edit limits', (close) => (
        <LimitsDialog {...{ target, override, close }} inherited={declared} />
      ))}
      {dialogButton('Edit defaults', (close) => (
        <DefaultsDialog {...{ queue, defaults, close }} />
      ))}
    </div>
  )
}

function dialogButton(label: string, dialog: (close: () => void) => VNode): VNode {
  return <ActionButton send={async () => showDialog(dialog)}>{label}</ActionButton>
}

function Workers({ queue }: { queue: string }): VNode {
  const { data } = useQuery<WorkersResponse>('workers')
  const workers = (data?.workers ?? []).filter(
    ({ isAlive, queues }) => isAlive && queues.some(({ name }) => createQueueMatcher(name)(queue)),
  )
  return (
    <section>
      <h2>Workers that claim from it</h2>
      {data !== null && workers.length === 0 ? (
        <p>
          None.{' '}
          <code>
            mill.worker({'{'} queues: […] {'}'})
          </code>{' '}
          starts one.
        </p>
      ) : (
        <ul class="names">
          {workers.map(({ worker, busy, concurrency, isUnresponsive }) => (
            <li key={worker}>
              <NameLink page="workers" of={worker} />{' '}
              <span class="faint">
                {busySlotsOf({ busy, concurrency })} of {concurrency} busy
                {isUnresponsive ? ', unresponsive' : ''}
              </span>
            </li>
          ))}
        </ul>
      )}
    </section>
  )
}

function Defaults({ of }: { of: QueueResponse['defaults'] }): VNode {
  const entries = Object.entries(of ?? {}).filter(([, value]) => value !== null)
  if (entries.length === 0) return <p>None were set. Each kind has its own.</p>
  return (
    <dl class="facts">
      {entries.map(([name, value]) => (
        <>
          <dt>{name}</dt>
          <dd>{typeof value === 'string' ? value : JSON.stringify(value)}</dd>
        </>
      ))}
    </dl>
  )
}

/** Due jobs in the order in which workers take them. */
function NextRows({
  jobs,
  isLoading,
}: {
  jobs: readonly JobResponse[]
  isLoading: boolean
}): VNode {
  const hasGroups = jobs.some(({ group }) => typeof group === 'string')
  return (
    <Table
      label="Next to run"
      class="next-jobs"
      isLoading={isLoading}
      columns={[
        { label: 'Position', className: 'n position' },
        { label: 'Kind', className: 'k' },
        hasGroups ? { label: 'Group', className: 'w' } : null,
        { label: 'Due since', className: 'w' },
        { label: 'Waiting', className: 'n' },
        { label: 'Priority', className: 'n w', title: '0 is highest' },
        { label: 'Runs', className: 'n w' },
      ]}
    >
      {jobs.map((job, at) => (
        <tr key={job.id}>
          <td class="n position faint">{at + 1}</td>
          <td class="k">
            <NameLink page="jobs" of={job.id} isRow name={job.kind} />
          </td>
          {hasGroups ? (
            <td class="w">
              <GroupName of={job.group} />
            </td>
          ) : null}
          <td class="w">{job.dueAt === null ? null : <Moment at={job.dueAt} />}</td>
          <td class="n">{job.dueAt === null ? null : <Since at={job.dueAt} />}</td>
          <td class="n w">{job.priority}</td>
          <td class="n w">{job.run}</td>
        </tr>
      ))}
    </Table>
  )
}

/** Who last changed a queue or its groups, and why. */
function Decisions({ queue }: { queue: string }): VNode | null {
  const { data } = useQuery<DecisionsResponse>(
    `queues/decisions?queue=${encodeURIComponent(queue)}`,
    10_000,
  )
  if (data === null || data.decisions.length === 0) return null
  return (
    <section>
      <div class="h">
        <h2>Recent changes</h2>
        <Link page="audit" query={{ name: queue }}>
          Show all changes
        </Link>
      </div>
      <dl class="facts">
        {data.decisions.map(({ at, what, group, by, why, ...values }) => (
          <>
            <dt>
              <Moment at={at} />
            </dt>
            <dd>
              <bdi>{by ?? 'Someone'}</bdi> {decisionVerb(what, values)}{' '}
              {group === undefined ? 'the queue' : <GroupText group={group} />}
              {why === null ? null : (
                <>
                  : “<bdi>{why}</bdi>”
                </>
              )}
              <DecisionValues {...values} />
            </dd>
          </>
        ))}
      </dl>
    </section>
  )
}
