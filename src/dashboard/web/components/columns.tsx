import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber } from '../../../core/numbers.ts'
import type { RatesResponse } from '../../api-types/overview.ts'
import { minuteText } from '../format/moment.ts'
import { topOf } from '../format/scale.ts'
import { Table } from './table.tsx'
import { useTimeContext } from './time.tsx'

/** Completed and failed runs by minute, each on its own scale: ten failures among 3,000 runs are visible. */
export function RunColumns({ rates }: { rates: RatesResponse }): VNode {
  const { zone } = useTimeContext()
  const [isTable, setTable] = useState(false)
  const from = Date.parse(rates.from)
  const steps = Math.max(rates.completed.length, rates.failed.length)
  const at = (step: number): string => minuteText(from + step * rates.everyMs, zone)
  return (
    <section class="runs" aria-labelledby="runs">
      <div class="h">
        <h2 id="runs">Runs per minute</h2>
        <button type="button" class="quiet" onClick={() => setTable(!isTable)}>
          {isTable ? 'Show as chart' : 'Show as table'}
        </button>
      </div>
      {isTable ? (
        <div class="tall" tabIndex={0} role="group" aria-label="Runs per minute">
          <Table
            label="Runs per minute"
            class="minutes"
            columns={[
              { label: 'Minute', className: 'main' },
              { label: 'Completed', className: 'n side' },
              { label: 'Failed', className: 'n side' },
            ]}
          >
            {Array.from({ length: steps }, (_, back) => steps - 1 - back).map((step) => (
              <tr key={step}>
                <th scope="row" class="main">
                  {at(step)}
                </th>
                <td class="n side">{formatNumber(rates.completed[step] ?? 0)}</td>
                <td class="n side">{formatNumber(rates.failed[step] ?? 0)}</td>
              </tr>
            ))}
          </Table>
        </div>
      ) : (
        <>
          <Columns label="Completed" values={rates.completed} height={88} at={at} />
          <Columns label="Failed" values={rates.failed} height={54} at={at} />
          <div class="axis" aria-hidden="true">
            {[0, 0.25, 0.5, 0.75, 1].map((part) => (
              <span key={part}>{steps === 0 ? '\u00A0' : at(Math.round(part * steps))}</span>
            ))}
          </div>
        </>
      )}
    </section>
  )
}

interface ColumnsProps {
  readonly label: string
  readonly values: readonly number[]
  readonly height: number
  readonly at: (step: number) => string
}

function Columns({ label, values, height, at }: ColumnsProps): VNode {
  const top = topOf(values)
  const sum = values.reduce((all, value) => all + value, 0)
  const peak = Math.max(0, ...values)
  const when = peak === 0 ? '' : `, peak at ${at(values.indexOf(peak))}: ${formatNumber(peak)}`
  return (
    <figure class="plot">
      <figcaption>
        <span>{label}</span>
        <span class="faint">{values.length === 0 ? '' : formatNumber(top)}</span>
      </figcaption>
      <svg
        class={label.toLowerCase()}
        viewBox={`0 0 ${values.length * 10} ${height}`}
        height={height}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${label}: ${formatNumber(sum)} runs in ${values.length} minutes${when}`}
      >
        {values.map((value, step) => {
          // A non-zero value is always visible, however small.
          const size = value === 0 ? 0 : Math.max(1.5, (value / top) * height)
          const title = `${at(step)}: ${formatNumber(value)} ${label.toLowerCase()}`
          return (
            <g key={step}>
              <rect class="hit" x={step * 10} y="0" width="10" height={height}>
                <title>{title}</title>
              </rect>
              <rect class="col" x={step * 10 + 1} y={height - size} width="8" height={size} />
            </g>
          )
        })}
      </svg>
    </figure>
  )
}
