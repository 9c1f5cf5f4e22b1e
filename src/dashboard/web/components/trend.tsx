import type { VNode } from 'preact'

const WIDTH = 90
const HEIGHT = 20

/** A sparkline. It starts at 0 and has no axis: the adjacent columns have the numbers. */
export function Trend({
  values,
  label,
}: {
  values: readonly number[]
  label: string
}): VNode | null {
  if (values.length < 2) return null
  const top = Math.max(1, ...values)
  const points = values.map((value, step) => {
    const x = (step / (values.length - 1)) * WIDTH
    const y = HEIGHT - 1 - (value / top) * (HEIGHT - 4)
    return `${x.toFixed(1)},${y.toFixed(1)}`
  })
  return (
    <svg class="trend" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={label}>
      <polyline points={points.join(' ')} />
    </svg>
  )
}

/** A small bar chart with one bar for each bucket. */
export function TrendBars({ values, label }: { values: readonly number[]; label: string }): VNode {
  const top = Math.max(1, ...values)
  const width = WIDTH / Math.max(1, values.length)
  return (
    <svg class="trend" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label={label}>
      {values.map((value, step) => {
        const size = value === 0 ? 1 : Math.max(2, (value / top) * (HEIGHT - 2))
        const kind = value === 0 ? 'none' : 'some'
        const x = step * width + 0.75
        return (
          <rect key={step} class={kind} x={x} y={HEIGHT - size} width={width - 1.5} height={size} />
        )
      })}
    </svg>
  )
}
