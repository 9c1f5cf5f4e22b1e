import type { VNode } from 'preact'
import type {
  HaltedKeyResponse,
  LaggingKeyResponse,
  OutboxResponse,
  OutboxesResponse,
} from '../../api-types/outboxes.ts'
import { MAX_HALTED_KEYS } from '../../../core/counts.ts'
import { messageLine } from '../../../core/query-errors.ts'
import { ErrorFields } from '../components/error-text.tsx'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { ActionButton } from '../components/action-button.tsx'
import { KindTable } from '../components/kind-table.tsx'
import { Empty, EmptyPage, Table } from '../components/table.tsx'
import { Since } from '../components/time.tsx'
import { Name, CountCell } from '../components/labels.tsx'
import { Link, NameLink } from '../components/link.tsx'
import { pluralize } from '../format/numbers.ts'
import { useQuery } from '../store/use-query.ts'
import { useMayOperate } from '../store/session.ts'
import { retry } from './job/job-actions.ts'
import { showSkipDialog } from './job/skip-dialog.tsx'

/** The outboxes, with their halted and lagging keys and undelivered messages. */
export function OutboxesPage({ route }: PageProps): VNode {
  const filter = route.of === null ? '' : `?${new URLSearchParams({ outbox: route.of })}`
  const query = useQuery<OutboxesResponse>(`outboxes${filter}`)
  const { data } = query
  const { halted = [], lagging = [], outboxes = [], kinds = [], isPartial = false } = data ?? {}
  const pausedQueues = data?.pausedQueues ?? []
  const isEmpty = outboxes.length + halted.length + lagging.length === 0 && !isPartial
  return (
    <Page
      title={route.of === null ? 'Outboxes' : `Outbox ${route.of}`}
      query={query}
      parent="Outboxes"
    >
      {pausedQueues.map((queue) => (
        <p key={queue} class="why">
          The queue <NameLink page="queues" of={queue} /> is paused, so its messages are not
          delivered.
        </p>
      ))}
      {data?.exists === false ? (
        <EmptyPage title="No such outbox">
          No worker or message has this outbox. <Link page="outboxes">Outboxes</Link> lists those
          with waiting messages.
        </EmptyPage>
      ) : data !== null && isEmpty ? (
        <EmptyPage title="No messages are waiting">
          All messages with a key are delivered. Messages without a key are plain jobs:{' '}
          <Link page="queues">Queues</Link> shows their statistics.
        </EmptyPage>
      ) : (
        <>
          <section>
            <h2>Halted keys</h2>
            {data !== null && halted.length === 0 ? (
              <Empty>No key is halted by a dead message.</Empty>
            ) : (
              <Halted of={halted} isLoading={data === null} />
            )}
          </section>
          <section>
            <h2>Keys furthest behind</h2>
            {isPartial ? (
              <p class="lead">
                This list is partial: not all messages were read, so other keys may be further
                behind.
              </p>
            ) : null}
            {data === null || lagging.length > 0 ? (
              <Lagging of={lagging} isLoading={data === null} />
            ) : isPartial ? null : (
              <Empty>No {halted.length > 0 ? 'other key' : 'key'} has a message that is due.</Empty>
            )}
          </section>
          <section>
            <h2>Messages</h2>
            <Messages of={outboxes} isLoading={data === null} />
          </section>
          <section>
            <h2>Runs</h2>
            <KindTable kinds={kinds} pausedQueues={pausedQueues} isLoading={data === null} />
          </section>
        </>
      )}
    </Page>
  )
}

function Messages({ of, isLoading }: { of: readonly OutboxResponse[]; isLoading: boolean }): VNode {
  return (
    <Table
      label="Messages"
      class="messages"
      isLoading={isLoading}
      columns={[
        { label: 'Outbox', className: 'k' },
        { label: 'Waiting', className: 'n' },
        { label: 'Running', className: 'n w' },
        { label: 'Keys', className: 'n w', title: 'Keys with messages that are not delivered yet' },
        { label: 'Halted', className: 'n', title: 'Keys that a dead message halts' },
      ]}
    >
      {of.map(({ outbox, waiting, running, keys, halted }) => (
        <tr key={outbox}>
          <td class="k">
            <NameLink page="jobs" query={{ kind: outbox }} isRow name={outbox} />
          </td>
          <CountCell class="n waits" of={waiting} />
          <CountCell class="n w" of={running} />
          <CountCell class="n w" of={keys} />
          <CountCell class="n halts" of={halted} />
        </tr>
      ))}
    </Table>
  )
}

function Lagging({
  of,
  isLoading,
}: {
  of: readonly LaggingKeyResponse[]
  isLoading: boolean
}): VNode {
  return (
    <Table
      label="Keys furthest behind"
      class="lagging"
      isLoading={isLoading}
      columns={[
        { label: 'Outbox', className: 'k' },
        { label: 'Key', className: 'key' },
        { label: 'Age', className: 'n', title: 'Time since the oldest message became due' },
        { label: 'Waiting', className: 'n', title: 'Undelivered messages, including the first' },
        { label: 'Error of the first message', className: 'err' },
      ]}
    >
      {of.map((each) => (
        <tr key={each.id}>
          <KeyCells of={each} />
        </tr>
      ))}
    </Table>
  )
}

function KeyCells({ of }: { of: LaggingKeyResponse }): VNode {
  return (
    <>
      <td class="k">
        <NameLink page="jobs" of={of.id} isRow name={of.outbox} />
      </td>
      <td class="key">
        {of.key === null ? <span class="faint">not shown</span> : <Name>{of.key}</Name>}
      </td>
      <td class="n">
        <Since at={of.since} />
      </td>
      <CountCell class="n waits" of={of.waiting} />
      <td class="err">
        {of.error === null ? null : (
          <span class="line-of-error">
            <ErrorFields of={of.error} />
            {of.error.name}: {messageLine(of.error.message)}
          </span>
        )}
      </td>
    </>
  )
}

function Halted({
  of,
  isLoading,
}: {
  of: readonly HaltedKeyResponse[]
  isLoading: boolean
}): VNode {
  const mayOperate = useMayOperate()
  return (
    <>
      <Table
        label="Halted keys"
        class="halted"
        isLoading={isLoading}
        columns={[
          { label: 'Outbox', className: 'k' },
          { label: 'Key', className: 'key' },
          { label: 'Halted for', className: 'n' },
          { label: 'Waiting', className: 'n' },
          { label: 'Error', className: 'err' },
          mayOperate ? { label: 'Action', className: 'act' } : null,
        ]}
      >
        {of.map((halt) => (
          <tr key={halt.id}>
            <KeyCells of={{ ...halt, since: halt.deadSince }} />
            {mayOperate ? (
              <td class="act">
                <ActionButton
                  send={() =>
                    retry({
                      ...halt,
                      kind: 'The message',
                      queue: '',
                      dueAt: null,
                      messageOrder: 'blocking',
                    })
                  }
                >
                  Retry
                </ActionButton>{' '}
                <button type="button" onClick={() => showSkipDialog(halt)}>
                  Skip
                </button>
              </td>
            ) : null}
          </tr>
        ))}
      </Table>
      {of.length < MAX_HALTED_KEYS ? null : (
        <p class="list-end dim">
          These are the first {pluralize(MAX_HALTED_KEYS, 'halted key')}, by outbox and key.
        </p>
      )}
    </>
  )
}
