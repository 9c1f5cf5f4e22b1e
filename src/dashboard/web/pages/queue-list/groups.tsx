import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { GroupsResponse } from '../../../api-types/queues.ts'
import type { GroupsQuery } from '../../../api-types/requests.ts'
import type { LimitsResponse } from '../../../api-types/values.ts'
import { Empty, Table } from '../../components/table.tsx'
import { Now } from '../../components/time.tsx'
import { useMayOperate } from '../../store/session.ts'
import { useQuery, withBody } from '../../store/use-query.ts'
import { GroupRow } from './group-row.tsx'

const PAGE_SIZE = 20

interface GroupsProps {
  readonly queue: string
  readonly perGroup: LimitsResponse
  /** The name at which the list starts at first. Empty: at the beginning. */
  readonly start: string
  /** The queue is known to have a group whose name is hidden. The server lists no such group. */
  readonly hasHidden: boolean
}

/** The groups of a queue, a page at a time, the largest backlog first. Renders nothing if the queue has none. */
export function Groups({ queue, perGroup, start, hasHidden }: GroupsProps): VNode | null {
  // `cursors` leads from the name `from` to the current page. Null until the viewer moves in the list.
  const [position, move] = useState<{ from: string; cursors: readonly string[] } | null>(null)
  const [text, setText] = useState(start)
  const { from, cursors } = position ?? { from: start, cursors: [] }
  const [prefersName, setPrefersName] = useState(false)
  const isByName = prefersName || from !== ''
  const cursor = cursors.at(-1)
  const body: GroupsQuery = {
    queue,
    order: isByName ? 'name' : 'backlog',
    limit: PAGE_SIZE,
    ...(from !== '' && { from }),
    ...(cursor && { cursor }),
  }
  const path = withBody('queues/groups', body)
  const query = useQuery<GroupsResponse>(path)
  const mayOperate = useMayOperate()
  const { groups = [], next = null } = query.data ?? {}
  const isUntouched = position === null && start === ''
  if (isUntouched && !hasHidden && groups.length === 0 && query.error === null) return null
  const isMissing = from !== '' && !cursor && groups.length > 0 && groups[0]?.group !== from
  const find = (event: Event): void => {
    event.preventDefault()
    move({ from: text, cursors: [] })
  }
  const toggleOrder = (): void => {
    setPrefersName(!isByName)
    setText('')
    move({ from: '', cursors: [] })
  }
  return (
    <section>
      <div class="h">
        <h2>Groups</h2>
        <button type="button" onClick={toggleOrder}>
          Sort by {isByName ? 'backlog' : 'name'}
        </button>
        <form onSubmit={find}>
          <input
            type="search"
            aria-label="Go to group"
            placeholder="Go to group"
            value={text}
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            onInput={({ currentTarget: { value } }) => {
              setText(value)
              if (value === '') move({ from: '', cursors: [] })
            }}
          />
        </form>
      </div>
      {isMissing ? (
        <p class="lead">
          Not listed: <bdi>{from}</bdi> has no unfinished jobs or settings, or its name is hidden.
          These groups follow it.
        </p>
      ) : null}
      {groups.length === 0 && (query.data ?? query.error) !== null ? (
        query.error === null && (
          <Empty>
            No {from === '' && !cursor ? '' : 'further '}group with a visible name has unfinished
            jobs or settings.
          </Empty>
        )
      ) : (
        <Now.Provider value={query.at}>
          <Table
            label="Groups"
            class="groups"
            isLoading={query.data === null}
            columns={[
              { label: 'Group', className: 'k' },
              { label: 'Running', className: 'n' },
              { label: 'Due', className: 'n' },
              { label: 'Oldest', className: 'n', title: 'How long the oldest due job has waited' },
              { label: 'State' },
              { label: 'Override' },
              mayOperate ? { label: 'Actions', className: 'act' } : null,
            ]}
          >
            {groups.map((group) => (
              <GroupRow key={group.group} {...{ queue, perGroup, mayOperate }} of={group} />
            ))}
          </Table>
        </Now.Provider>
      )}
      {hasHidden ? <p class="list-end dim">Groups with hidden names are not listed.</p> : null}
      {next === null && position === null ? null : (
        // A disabled button would lose the focus.
        <div class="actions">
          <button
            type="button"
            data-key="["
            aria-disabled={cursor === undefined}
            onClick={() => move({ from, cursors: cursors.slice(0, -1) })}
          >
            Previous groups
          </button>
          <button
            type="button"
            data-key="]"
            aria-disabled={next === null}
            onClick={() => next !== null && move({ from, cursors: [...cursors, next] })}
          >
            Next groups
          </button>
        </div>
      )}
    </section>
  )
}
