import UPlot from 'uplot'
import type { ChartsResponse } from '../../../api-types/charts.ts'
import { dayText, minuteText } from '../../format/moment.ts'
import type { Zone } from '../../format/moment.ts'
import { topOf } from '../../format/scale.ts'
import type { ChartModel, Series } from './chart-models.ts'

/** The space around the data, in pixels. It is fixed, so that the charts align, and the cursor needs no measurement. */
export const MARGINS = { top: 10, right: 22, bottom: 26, left: 52 } as const

export interface PlotOptions {
  readonly model: ChartModel
  readonly data: ChartsResponse
  readonly zone: Zone
}

type Values = (number | null)[]

/** Draws a chart that fills the element and follows its size. Returns a function that removes it. */
export function drawPlot(element: HTMLElement, { model, data, zone }: PlotOptions): () => void {
  const from = Date.parse(data.from)
  const { steps, everyMs } = data
  const peak = Math.max(
    ...model.series.flatMap(({ value }) => steps.map((step) => value(step) ?? 0)),
  )
  const units = model.measure === 'duration' ? DURATION_UNITS : COUNT_UNITS
  const [divisor, suffix] = units.findLast(([size]) => peak > 2 * size) ?? units[0]
  const drawn = model.series.flatMap((series) => {
    const values = steps.map(series.value).map((value) => (value === null ? null : value / divisor))
    return partsOf(series, values, { colour: colourOf(element, series.colour), model })
  })
  const axis = {
    stroke: colourOf(element, '--ink-3'),
    font: `12px ${getComputedStyle(element).fontFamily}`,
    ticks: { show: false },
  }
  const size = (): { width: number; height: number } => ({
    width: element.clientWidth,
    height: element.clientHeight,
  })
  const plot = new UPlot(
    {
      ...size(),
      ms: 1,
      ...(zone === 'utc' && { tzDate: (at: number) => UPlot.tzDate(new Date(at), 'Etc/UTC') }),
      padding: [MARGINS.top, MARGINS.right, 0, 0],
      // `Plot` has its own, which also work by keyboard and by touch.
      cursor: { show: false },
      legend: { show: false },
      scales: {
        x: { range: [from, from + steps.length * everyMs] },
        y: { range: [0, topOf([peak / divisor])] },
      },
      axes: [
        {
          ...axis,
          size: MARGINS.bottom,
          space: 64,
          grid: { show: false },
          values: (_plot, times) => times.map((at) => tickText(at, zone)),
        },
        {
          ...axis,
          size: MARGINS.left,
          space: 24,
          incrs: WHOLE_INCREMENTS,
          grid: { stroke: colourOf(element, '--line'), width: 1 },
          values: (_plot, values) => values.map((value) => (value === 0 ? '0' : value + suffix)),
        },
      ],
      series: [{}, ...drawn.map(([series]) => series)],
    },
    [
      steps.map((_step, index) => from + (index + 0.5) * everyMs),
      ...drawn.map(([, values]) => values),
    ],
    element,
  )
  const observer = new ResizeObserver(() => plot.setSize(size()))
  observer.observe(element)
  return () => {
    observer.disconnect()
    plot.destroy()
  }
}

type Unit = readonly [size: number, suffix: string]

const COUNT_UNITS: readonly [Unit, ...Unit[]] = [
  [1, ''],
  [1e3, 'k'],
  [1e6, 'M'],
  [1e9, 'G'],
]
const DURATION_UNITS: readonly [Unit, ...Unit[]] = [
  [1, ' ms'],
  [1_000, ' s'],
  [60_000, ' min'],
  [3_600_000, ' h'],
  [86_400_000, ' d'],
]
const WHOLE_INCREMENTS = [1, 10, 100, 1_000].flatMap((power) => [power, 2 * power, 5 * power])

/** A count still grows in the last step. Its line ends dashed, so that it does not look like a drop. */
function partsOf(
  { shape }: Series,
  values: Values,
  { colour, model }: { colour: string; model: ChartModel },
): readonly (readonly [UPlot.Series, Values])[] {
  if (shape === 'bars' || shape === 'thin-bars') {
    const paths = UPlot.paths.bars?.({ size: [shape === 'bars' ? 0.8 : 0.45, Infinity, 1] })
    const bars = { fill: colour, width: 0, points: { show: false }, ...(paths && { paths }) }
    // One failure beside thousands is still visible.
    const smallest = Math.max(...values.map(Number)) / 80
    return [[bars, values.map((value) => (value === 0 ? null : Math.max(Number(value), smallest)))]]
  }
  const line: UPlot.Series = {
    stroke: colour,
    width: 1.5,
    ...(shape === 'area' && { fill: colour.replace(')', ', 0.14)') }),
    // A value between two gaps has no line.
    points: { show: false, size: 4, fill: colour, filter: () => isolated(values) },
  }
  if (model.measure !== 'count') return [[line, values]]
  const last = values.length - 1
  return [
    [line, values.with(last, null)],
    [
      { stroke: colour, width: 1.5, dash: [3, 3], points: { show: false } },
      values.map((value, index) => (index < last - 1 ? null : value)),
    ],
  ]
}

function isolated(values: Values): number[] {
  const isGap = (index: number): boolean => (values[index] ?? null) === null
  return [...values.keys()].filter((index) => !isGap(index) && isGap(index - 1) && isGap(index + 1))
}

function tickText(at: number, zone: Zone): string {
  const time = minuteText(at, zone)
  return time === '00:00' ? dayText(at, zone) : time
}

/** A canvas knows neither variables nor `light-dark()`, so the browser resolves them to `rgb(…)`. */
function colourOf(element: HTMLElement, variable: string): string {
  element.style.color = `var(${variable})`
  return getComputedStyle(element).color
}
