import type { VNode } from 'preact'
import type { LimitStatusResponse } from '../../../api-types/values.ts'
import { Glyph } from '../../components/glyph.tsx'
import { NameLink } from '../../components/link.tsx'
import { Table } from '../../components/table.tsx'
import { limitsText, runningText } from '../../format/limits.ts'

/** The declared limits of a queue beside their override. */
export function Limits({ of }: { of: LimitStatusResponse }): VNode | null {
  const { declared, override, effective, overrideBy, overrideWhy, uncountedWorkers } = of
  const rows = [
    ['Whole queue', [declared, override, effective].map(limitsText)],
    ['Each group', [declared, override, effective].map(({ perGroup }) => limitsText(perGroup))],
  ] as const
  const shown = rows.filter(([, cells]) => cells.some((text) => text !== ''))
  if (shown.length === 0 && uncountedWorkers.length === 0) return null
  return (
    <section>
      <h2>Limits</h2>
      <p class="lead">
        {runningText(of.running, effective.concurrency)} running
        {of.holding ? `, and ${runningText(of.holding)} waiting with a slot.` : '.'}
        {of.isWaiting ? ' Due jobs wait for limits or holds, so more workers would not help.' : ''}
      </p>
      <Table
        label="Limits"
        class="limits"
        columns={['Applies to', ...COLUMNS].map((label) => ({ label }))}
      >
        {shown.map(([scope, cells]) => (
          <tr key={scope}>
            <th scope="row">{scope}</th>
            {cells.map((text, at) => (
              <td key={at} data-label={COLUMNS[at]}>
                {text === '' ? (
                  <span class="faint">{at === 2 ? 'no limit' : 'not set'}</span>
                ) : (
                  text
                )}
              </td>
            ))}
          </tr>
        ))}
      </Table>
      {overrideBy === null && overrideWhy === null ? null : (
        <p class="lead">
          {overrideBy === null ? (
            'The override was set'
          ) : (
            <>
              <bdi>{overrideBy}</bdi> set the override
            </>
          )}
          {overrideWhy === null ? (
            '.'
          ) : (
            <>
              : “<bdi>{overrideWhy}</bdi>”.
            </>
          )}
        </p>
      )}
      {uncountedWorkers.length === 0 ? null : (
        <>
          <p class="lead">
            <Glyph name="warn" tone="retrying" /> The limits do not count the runs of these workers.
            They claimed those jobs before the queue had limits.
          </p>
          <ul class="names">
            {uncountedWorkers.map((worker) => (
              <li key={worker}>
                <NameLink page="workers" of={worker} />
              </li>
            ))}
          </ul>
        </>
      )}
    </section>
  )
}

const COLUMNS = ['Declared', 'Override', 'In effect']
