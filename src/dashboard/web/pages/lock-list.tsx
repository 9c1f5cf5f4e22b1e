import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import type { LockResponse, LocksResponse } from '../../api-types/operations.ts'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { Dialog, DialogActions } from '../components/dialog.tsx'
import { EmptyPage, Table } from '../components/table.tsx'
import { RelativeTime, Moment } from '../components/time.tsx'
import { Name, CountCell } from '../components/labels.tsx'
import { mutate } from '../store/mutate.ts'
import { useQuery } from '../store/use-query.ts'
import { useMayOperate } from '../store/session.ts'

// The server's limit.
const MAX_LOCKS = 1_000

/** The held locks, with their holders and the number of waiters. */
export function LocksPage({ route }: PageProps): VNode {
  const query = useQuery<LocksResponse>('locks')
  const mayOperate = useMayOperate()
  const [released, release] = useState<LockResponse | null>(null)
  const { data } = query
  const locks = data?.locks ?? []
  return (
    <Page title="Locks" query={query}>
      {data !== null && locks.length === 0 ? (
        <EmptyPage
          title="No lock is held"
          example="await mill.withLock('import', async () => { … })"
        >
          A lock is listed while your application holds it:
        </EmptyPage>
      ) : (
        <Table
          label="Locks"
          class="locks"
          isLoading={data === null}
          columns={[
            { label: 'Lock', className: 'k' },
            { label: 'Held by', className: 'owner' },
            { label: 'Since', className: 'w' },
            { label: 'Expires', className: 'w', title: 'Unless its holder renews it' },
            { label: 'Waiting', className: 'n' },
            mayOperate ? { label: 'Action', className: 'act' } : null,
          ]}
        >
          {locks.map((lock) => (
            <tr key={lock.name} class={route.hidden.name === lock.name ? 'opened' : ''}>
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
                <RelativeTime at={lock.expiresAt} />
              </td>
              <CountCell class="n waits" of={lock.waiting} />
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
      {locks.length < MAX_LOCKS ? null : (
        <p class="list-end dim">These are the first {formatNumber(MAX_LOCKS)} locks by name.</p>
      )}
      {released === null ? null : <Release lock={released} close={() => release(null)} />}
    </Page>
  )
}

/** This cannot be undone, so it needs a confirmation. */
function Release({ lock, close }: { lock: LockResponse; close: () => void }): VNode {
  const send = (): void => {
    close()
    void mutate('locks/release', { name: lock.name }, () => ({
      text: `The lock ${lock.name} was released.`,
    }))
  }
  return (
    <Dialog title={`Release ${lock.name}`} close={close}>
      <p>Its holder may still be running. Its writes must check the lock's token.</p>
      <DialogActions close={close}>
        <button type="button" class="main" onClick={send}>
          Release the lock
        </button>
      </DialogActions>
    </Dialog>
  )
}
