import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import type { LockResponse, LocksResponse, ReleaseResponse } from '../../api-types/locks.ts'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { showDialog } from '../components/dialog-host.tsx'
import { FormDialog } from '../components/dialog.tsx'
import { filledFields, ReasonField } from '../components/fields.tsx'
import { EmptyPage, Table } from '../components/table.tsx'
import { RelativeTime, Moment } from '../components/time.tsx'
import { Name, CountCell } from '../components/labels.tsx'
import { mutate } from '../store/mutate.ts'
import { useQuery } from '../store/use-query.ts'
import { useSeen } from '../store/use-seen.ts'
import { useMayOperate } from '../store/session.ts'

// The server's limit.
const MAX_LOCKS = 1_000

/** The held locks, with their holders and the number of waiters. */
export function LocksPage({ route }: PageProps): VNode {
  const query = useQuery<LocksResponse>('locks')
  const mayOperate = useMayOperate()
  const { data } = query
  const locks = data?.locks ?? []
  return (
    <Page title="Locks" query={query}>
      {data !== null && locks.length === 0 ? (
        <EmptyPage
          title="No lock is held"
          example="await mill.withLock('import', { ttl: '30s' }, async () => { … })"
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
            { label: 'Since' },
            { label: 'Expires', title: 'Unless its holder renews it' },
            { label: 'Waiting', className: 'n' },
            mayOperate ? { label: 'Action', className: 'act' } : null,
          ]}
        >
          {locks.map((lock) => (
            <tr
              key={lock.name ?? `${lock.owner} ${lock.token}`}
              class={route.hidden.name === lock.name ? 'opened' : ''}
            >
              <td class="k">
                {lock.name === null ? <span class="dim">hidden</span> : <Name>{lock.name}</Name>}
              </td>
              <td class="owner">
                <Name>{lock.owner}</Name>
              </td>
              <td data-label="since">
                <Moment at={lock.acquiredAt} />
              </td>
              <td data-label="expires">
                <RelativeTime at={lock.expiresAt} />
              </td>
              <CountCell class="n waits" of={lock.waiting} />
              {mayOperate ? (
                <td class="act">
                  <ReleaseButton lock={lock} />
                </td>
              ) : null}
            </tr>
          ))}
        </Table>
      )}
      {locks.length < MAX_LOCKS ? null : (
        <p class="list-end dim">These are the first {formatNumber(MAX_LOCKS)} locks by name.</p>
      )}
    </Page>
  )
}

type NamedLock = LockResponse & { readonly name: string }

/** Nobody should release a lock without knowing which one it is. */
function ReleaseButton({ lock }: { lock: LockResponse }): VNode | null {
  const { name } = lock
  if (name === null) return null
  const open = (): void => showDialog((close) => <Release lock={{ ...lock, name }} close={close} />)
  return (
    <button type="button" data-row="" onClick={open}>
      Release
    </button>
  )
}

/** This cannot be undone, so it needs a confirmation. */
function Release({ lock, close }: { lock: NamedLock; close: () => void }): VNode {
  const { name } = lock
  const [{ owner, token }, watch] = useSeen<Pick<LockResponse, 'owner' | 'token'>>(lock)
  const [why, setWhy] = useState('')
  const body = { name, token, ...filledFields({ why }) }
  const send = (): Promise<unknown> =>
    mutate<ReleaseResponse>('locks/release', body, ({ released }) => ({
      text: `The lock ${name} ${released ? 'was released' : 'was no longer held'}.`,
    }))
  return (
    <FormDialog
      title={`Release ${name}`}
      close={close}
      submit={() => watch(send())}
      action={token === lock.token ? 'Release the lock' : 'Release it from the new holder'}
    >
      <p>
        <bdi class="b">{owner}</bdi> holds it with the token {token}.
      </p>
      <p>Its holder may still be running. Its writes must check the lock's token.</p>
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}
