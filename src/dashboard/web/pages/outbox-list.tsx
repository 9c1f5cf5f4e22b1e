import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { HaltedAnswer, OutboxAnswer, OutboxesAnswer } from '../../api-types/operations.ts'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { Dialog } from '../components/dialog.tsx'
import { KindTable } from '../components/kind-table.tsx'
import { Empty, Table } from '../components/table.tsx'
import { Since } from '../components/time.tsx'
import { Count, Name, To } from '../components/words.tsx'
import { looks, useLook } from '../store/page-looks.ts'
import { useMayOperate } from '../store/session.ts'
import { retry, skipMessage } from './job/job-actions.ts'

/** The outboxes, with their halted keys and undelivered messages. */
export function OutboxesPage({ place }: PageProps): VNode {
  const look = useLook<OutboxesAnswer>('outboxes')
  const { data } = look
  const isWanted = (name: string): boolean => place.of === null || place.of === name
  const halted = (data?.halted ?? []).filter(({ outbox }) => isWanted(outbox))
  const outboxes = (data?.outboxes ?? []).filter(({ outbox }) => isWanted(outbox))
  const kinds = (data?.kinds ?? []).filter(({ kind }) => isWanted(kind))
  const crumbs = (
    <>
      <To page="outboxes">Outboxes</To> / <bdi>{place.of}</bdi>
    </>
  )
  return (
    <Page
      title={place.of === null ? 'Outboxes' : `Outbox ${place.of}`}
      look={look}
      again={() => looks.again('outboxes')}
      crumbs={place.of === null ? undefined : crumbs}
    >
      {data !== null && outboxes.length === 0 && halted.length === 0 ? (
        <Empty>
          All messages with a key are delivered. Messages without a key are plain jobs:{' '}
          <To page="queues">Queues</To> shows their statistics.
        </Empty>
      ) : (
        <>
          <section>
            <h2>Halted keys</h2>
            {data !== null && halted.length === 0 ? (
              <Empty>No key is halted: every message can be delivered.</Empty>
            ) : (
              <Halted of={halted} isLoading={data === null} />
            )}
          </section>
          <section>
            <h2>Messages</h2>
            <Messages of={outboxes} isLoading={data === null} />
          </section>
          <section>
            <h2>Runs</h2>
            <KindTable kinds={kinds} pausedQueues={[]} isLoading={data === null} />
          </section>
        </>
      )}
    </Page>
  )
}

function Messages({ of, isLoading }: { of: readonly OutboxAnswer[]; isLoading: boolean }): VNode {
  return (
    <Table
      label="Messages"
      class="messages"
      isLoading={isLoading}
      columns={[
        { label: 'Outbox', is: 'k' },
        { label: 'Waiting', is: 'n' },
        { label: 'Running', is: 'n w' },
        { label: 'Keys', is: 'n w', title: 'Keys with messages that are not delivered yet' },
        { label: 'Halted', is: 'n', title: 'Keys that a dead message halts' },
      ]}
    >
      {of.map(({ outbox, waiting, running, keys, halted }) => (
        <tr key={outbox}>
          <td class="k">
            <To page="jobs" query={{ kind: outbox }} isRow>
              <Name>{outbox}</Name>
            </To>
          </td>
          <td class="n waits">
            <Count of={waiting} />
          </td>
          <td class="n w">
            <Count of={running} />
          </td>
          <td class="n w">
            <Count of={keys} />
          </td>
          <td class="n halts">
            <Count of={halted} />
          </td>
        </tr>
      ))}
    </Table>
  )
}

function Halted({ of, isLoading }: { of: readonly HaltedAnswer[]; isLoading: boolean }): VNode {
  const mayOperate = useMayOperate()
  const [skipped, skip] = useState<HaltedAnswer | null>(null)
  return (
    <>
      <Table
        label="Halted keys"
        class="halted"
        isLoading={isLoading}
        columns={[
          { label: 'Outbox', is: 'k' },
          { label: 'Key', is: 'key' },
          { label: 'Halted for', is: 'n w' },
          { label: 'Waiting', is: 'n' },
          { label: 'Error', is: 'err' },
          mayOperate ? { label: 'Action', is: 'act' } : null,
        ]}
      >
        {of.map((halt) => (
          <tr key={halt.id}>
            <td class="k">
              <To page="jobs" of={halt.id} isRow>
                <Name>{halt.outbox}</Name>
              </To>
            </td>
            <td class="key">
              {halt.key === null ? <span class="faint">not shown</span> : <Name>{halt.key}</Name>}
            </td>
            <td class="n w">
              <Since at={halt.deadSince} />
            </td>
            <td class="n waits">
              <Count of={halt.waiting} />
            </td>
            <td class="err">
              {halt.error === null ? null : (
                <span class="line-of-error">
                  {halt.error.name}: {halt.error.message}
                </span>
              )}
            </td>
            {mayOperate ? (
              <td class="act">
                <button
                  type="button"
                  onClick={() =>
                    void retry({ ...halt, kind: 'The message', queue: '', dueAt: null })
                  }
                >
                  Retry
                </button>{' '}
                <button type="button" onClick={() => skip(halt)}>
                  Skip
                </button>
              </td>
            ) : null}
          </tr>
        ))}
      </Table>
      {skipped === null ? null : <Skip halt={skipped} close={() => skip(null)} />}
    </>
  )
}

/** This cannot be undone, so it needs a confirmation. */
function Skip({ halt, close }: { halt: HaltedAnswer; close: () => void }): VNode {
  const send = (): void => {
    close()
    void skipMessage(halt.outbox, halt.id)
  }
  return (
    <Dialog title="Skip the dead message" close={close}>
      <p>
        It will not be delivered. The <Count of={halt.waiting} /> behind it follow.
      </p>
      <div class="acts">
        <button type="button" class="main" onClick={send}>
          Skip the message
        </button>
        <button type="button" onClick={close}>
          Close
        </button>
      </div>
    </Dialog>
  )
}
