import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { MemberResponse, MembersResponse } from '../../api-types/overview.ts'
import { TextField } from '../components/fields.tsx'
import { Glyph } from '../components/glyph.tsx'
import { CountCell, Name } from '../components/labels.tsx'
import { Empty, Table } from '../components/table.tsx'
import { Sentence } from '../components/time.tsx'
import { capitalized } from '../../../core/format/sentence.ts'
import { formatNames } from '../../../core/format/quantities.ts'
import { NOTE_LABELS, noteHeading } from '../format/queue-notes.ts'
import { Page } from '../layout/page.tsx'
import { memberUrl } from '../store/member.ts'
import { useQuery } from '../store/use-query.ts'

const BADGES = {
  down: ['Down', 'dead', 'dead'],
  error: ['Error', 'warn', 'dead'],
  warning: ['Warning', 'warn', 'retrying'],
  pending: ['Loading', 'due', 'due'],
  ok: ['OK', 'completed', 'completed'],
} as const
const COUNTS = ['due', 'running', 'dead', 'workers'] as const

/** The members of a fleet, worst first. */
export function MembersPage(): VNode {
  const query = useQuery<MembersResponse>('members')
  const [text, setText] = useState('')
  const members = query.data?.members ?? []
  const shown = members.filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
  const problems = members.filter(({ reason }) => reason !== null).length
  const summary = `${problems} of ${members.length} ${problems === 1 ? 'needs' : 'need'} attention`
  return (
    <Page
      title="Members"
      beside={problems === 0 ? null : <span class="state dead">{summary}</span>}
      query={query}
    >
      <div class="filters open">
        <div class="fields">
          <TextField label="Name contains" placeholder="Any" value={text} set={setText} />
        </div>
      </div>
      {query.data !== null && shown.length === 0 ? (
        <Empty>{text === '' ? 'There are no members to show.' : 'No member matches.'}</Empty>
      ) : (
        <Table
          label="Members"
          class="members"
          isLoading={query.data === null}
          columns={[
            { label: 'Member', className: 'k' },
            { label: 'Status' },
            { label: 'Reason', className: 'member-reason' },
            ...COUNTS.map((count) => ({ label: capitalized(count), className: 'n w' })),
          ]}
        >
          {shown.map((each) => (
            <MemberRow key={each.name} {...each} />
          ))}
        </Table>
      )}
    </Page>
  )
}

function MemberRow({ name, status, reason, findings, notes, counts }: MemberResponse): VNode {
  const [note] = notes
  const [label, glyph, tone] =
    status === 'ok' && note !== undefined
      ? ([
          NOTE_LABELS[note.state],
          note.state === 'limit' ? 'scheduled' : 'paused',
          'retrying',
        ] as const)
      : BADGES[status]
  return (
    <tr>
      <td class="k">
        <a href={memberUrl(name)} data-row="">
          <Name>{name}</Name>
        </a>
      </td>
      <td>
        <span class={`state ${tone}`}>
          <Glyph name={glyph} tone={tone} /> {label}
        </span>
      </td>
      <td class="member-reason">
        {reason === null ? null : (
          <Sentence text={status === 'down' ? capitalized(reason) : reason} />
        )}
        {findings > 1 ? <span class="tag">{findings - 1} more</span> : null}
        {[...Map.groupBy(notes, ({ state }) => state)].map(([state, same]) => (
          <div key={state}>
            {noteHeading(state, same.length)}:{' '}
            <bdi>{formatNames(same.map(({ queue }) => queue))}</bdi>
          </div>
        ))}
      </td>
      {COUNTS.map((count) =>
        counts === null ? (
          <td key={count} class="n w" />
        ) : (
          <CountCell key={count} class="n w" of={counts[count]} />
        ),
      )}
    </tr>
  )
}
