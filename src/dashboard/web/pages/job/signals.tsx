import type { VNode } from 'preact'
import type { JobPageResponse } from '../../../api-types/jobs.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Moment } from '../../components/time.tsx'

/** The signals that arrived. One that stays unread often has a misspelled name. */
export function Signals({ signals }: Pick<JobPageResponse, 'signals'>): VNode | null {
  if (signals.length === 0) return null
  return (
    <section>
      <h2>Latest signals</h2>
      <ol class="log" aria-label="Signals">
        {signals.toReversed().map(({ name, sentAt, isRead }) => (
          <li key={`${sentAt} ${name}`}>
            {isRead ? <Glyph name="completed" /> : <Glyph name="warn" tone="retrying" />}
            <div class="what">
              <bdi class="b">{name}</bdi>{' '}
              <span class="dim">{isRead ? 'was read' : 'has not been read by a wait'}</span>
            </div>
            <div class="t">
              <Moment at={sentAt} exact />
            </div>
          </li>
        ))}
      </ol>
    </section>
  )
}
