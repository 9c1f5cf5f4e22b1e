import type { VNode } from 'preact'
import type { ChartsResponse } from '../../../api-types/charts.ts'
import { Table } from '../table.tsx'
import { useTimeContext } from '../time.tsx'
import { isEmpty, stepText, summaryText, unitText } from './chart-models.ts'
import type { ChartModel } from './chart-models.ts'
import type { PlotOptions } from './draw-plot.ts'
import { Plot, Swatch } from './plot.tsx'

interface ChartCardProps {
  readonly model: ChartModel
  /** Null until it is loaded. The card already has its final size. */
  readonly data: ChartsResponse | null
  /** `hour`, `7 days` */
  readonly rangeText: string
  readonly isTable: boolean
}

export function ChartCard({ model, data, rangeText, isTable }: ChartCardProps): VNode {
  const { zone } = useTimeContext()
  const shown = data === null || isEmpty(model, data) ? null : data
  const note = shown === null ? null : (model.note?.(shown.steps) ?? null)
  const Body = isTable ? StepTable : Plot
  return (
    <section class="card chart" aria-label={`${model.title} chart`}>
      <div class="h">
        <h3>{model.title}</h3>
        <span class="faint">{data === null ? null : unitText(model, data)}</span>
      </div>
      <ul class="legend">
        {shown === null
          ? null
          : model.series.map((series) => (
              <li key={series.label}>
                <Swatch colour={series.colour} /> {series.label}{' '}
                <b>{summaryText(model, series, shown)}</b>
              </li>
            ))}
      </ul>
      {shown === null ? (
        <p class="plot nothing">
          {data === null ? null : `${model.empty} in the last ${rangeText}.`}
        </p>
      ) : (
        <Body model={model} data={shown} zone={zone} />
      )}
      {note === null ? null : <p class="faint note">{note}</p>}
    </section>
  )
}

/** The newest step is first. */
function StepTable({ model: { title, series }, data, zone }: PlotOptions): VNode {
  return (
    <div class="plot scrolls" tabIndex={0} role="group" aria-label={`${title} table`}>
      <Table
        label={title}
        class="chart-steps"
        columns={[{ label: 'Time' }, ...series.map(({ label }) => ({ label, className: 'n' }))]}
      >
        {data.steps
          .map((step, index) => (
            <tr key={index}>
              <th scope="row">{stepText(data, index, zone)}</th>
              {series.map(({ label, text }) => (
                <td key={label} class="n">
                  {text(step)}
                </td>
              ))}
            </tr>
          ))
          .toReversed()}
      </Table>
    </div>
  )
}
