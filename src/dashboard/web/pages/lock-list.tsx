import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import type { LockAnswer, LocksAnswer } from '../../api-types/operations.ts'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { Dialog } from '../components/dialog.tsx'
import { Empty, Table } from '../components/table.tsx'
import { Distance, Moment } from '../components/time.tsx'
import { Count, Name } from '../components/words.tsx'
import { act } from '../store/act.ts'
import { looks, useLook } from '../store/page-looks.ts'
import { useMayOperate } from '../store/session.ts'

// The server's limit.
const MOST = 1_000

/** The held locks, with their holders and the number of waiters. */
export function LocksPage({ place }: PageProps): VNode {
  const look = useLook<LocksAnswer>('locks')
  const mayOperate = useMayOperate()
  const [released, release] = useState<LockAnswer | null>(null)
  const { data } = look
  const locks = data?.locks ?? []
  return (
    <Page title="Locks" look={look} again={() => looks.again('locks')}>
      {data !== null && locks.length === 0 ? (
        <Empty>
          No lock is held. <code>{"mill.withLock('name', async () => …)"}</code> takes one.
        </Empty>
      ) : (
        <Table
          label="Locks"
          class="locks"
          isLoading={data === null}
          columns={[
            { label: 'Lock', is: 'k' },
            { label: 'Held by', is: 'owner' },
            { label: 'Since', is: 'w' },
            { label: 'Expires', is: 'w', title: 'Unless its holder renews it' },
            { label: 'Waiting', is: 'n' },
            mayOperate ? { label: 'Action', is: 'act' } : null,
          ]}
        >
          {locks.map((lock) => (
            <tr key={lock.name} class={place.hidden.name === lock.name ? 'opened' : ''}>
              <td class="k">
                <Name>{lock.name}</Name>
              </td>
              <td class="owner">
                <Name>{lock.owner}</Name>
              </td>
              <td class="w">
                <Moment at={lock.acquiredAt} />
              </td>
              <td class="w">
                <Distance at={lock.expiresAt} />
              </td>
              <td class="n waits">
                <Count of={lock.waiting} />
              </td>
              {mayOperate ? (
                <td class="act">
                  <button type="button" data-row="" onClick={() => release(lock)}>
                    Release
                  </button>
                </td>
              ) : null}
            </tr>
          ))}
        </Table>
      )}
      {locks.length < MOST ? null : (
        <p class="list-end dim">These are the first {formatNumber(MOST)} locks by name.</p>
      )}
      {released === null ? null : <Release lock={released} close={() => release(null)} />}
    </Page>
  )
}

/** This cannot be undone, so it needs a confirmation. */
function Release({ lock, close }: { lock: LockAnswer; close: () => void }): VNode {
  const send = (): void => {
    close()
    void act('locks/release', { name: lock.name }, { text: `The lock ${lock.name} was released.` })
  }
  return (
    <Dialog title={`Release ${lock.name}`} close={close}>
      <p>Its holder may still be running. Its writes must check the lock's token.</p>
      <div class="acts">
        <button type="button" class="main" onClick={send}>
          Release the lock
        </button>
        <button type="button" onClick={close}>
          Close
        </button>
      </div>
    </Dialog>
  )
}
