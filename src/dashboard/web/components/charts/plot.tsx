import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { theme } from '../../store/settings.ts'
import { createValue, useValue } from '../../store/value.ts'
import { stepText } from './chart-models.ts'
import { drawPlot, MARGINS } from './draw-plot.ts'
import type { PlotOptions } from './draw-plot.ts'

const darkQuery = matchMedia('(prefers-color-scheme: dark)')
const prefersDark = createValue(darkQuery.matches)
darkQuery.addEventListener('change', ({ matches }) => prefersDark.set(matches))

const INSET = `${MARGINS.top}px ${MARGINS.right}px ${MARGINS.bottom}px ${MARGINS.left}px`

const KEY_STEPS: Readonly<Partial<Record<string, number>>> = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  PageDown: -10,
  PageUp: 10,
  Home: -Infinity,
  End: Infinity,
}

/** A chart with a cursor. The cursor is a slider over the steps, so a screen reader announces what the tooltip shows. */
export function Plot({ model, data, zone }: PlotOptions): VNode {
  const canvas = useRef<HTMLDivElement>(null)
  const [chosen, choose] = useState<number | null>(null)
  const colours = [useValue(theme), useValue(prefersDark)]
  useEffect(
    () => (canvas.current === null ? undefined : drawPlot(canvas.current, { model, data, zone })),
    [model, data, zone, ...colours],
  )
  const count = data.steps.length
  const clamp = (index: number): number => Math.min(Math.max(index, 0), count - 1)
  const index = clamp(chosen ?? Infinity)
  const step = data.steps[index]
  const time = stepText(data, index, zone)
  const rows = model.series.map((series) => ({ ...series, shown: step && series.text(step) }))
  const share = (index + 0.5) / count

  function point({ clientX, currentTarget }: { clientX: number; currentTarget: Element }): void {
    const { left, width } = currentTarget.getBoundingClientRect()
    choose(clamp(Math.floor(((clientX - left) / width) * count)))
  }

  function press(event: KeyboardEvent): void {
    const by = KEY_STEPS[event.key]
    if (event.altKey || event.ctrlKey || event.metaKey) return
    if (by !== undefined) choose((known) => clamp(clamp(known ?? Infinity) + by))
    else if (event.key === 'Escape' && chosen !== null) choose(null)
    else return
    event.preventDefault()
  }

  return (
    <div class="plot">
      <div class="canvas" ref={canvas} aria-hidden="true" />
      <div
        class="cursor"
        style={{ inset: INSET }}
        role="slider"
        tabIndex={0}
        aria-label={`${model.title} over time`}
        aria-valuemin={0}
        aria-valuemax={count - 1}
        aria-valuenow={index}
        aria-valuetext={`${time}: ${rows.map(({ label, shown }) => `${label} ${shown}`).join(', ')}`}
        onPointerDown={point}
        onPointerMove={point}
        // A finger leaves when it is lifted, and would have covered the tooltip until then.
        onPointerLeave={({ pointerType }) => pointerType === 'touch' || choose(null)}
        onFocus={() => choose((known) => known ?? count - 1)}
        onBlur={() => choose(null)}
        onKeyDown={press}
      >
        {chosen === null ? null : (
          <>
            <div class="rule" style={{ left: `${share * 100}%` }} />
            <div class={`tooltip ${share > 0.5 ? 'before' : ''}`} style={{ '--at': share }}>
              <p>{time}</p>
              {rows.map(({ label, colour, shown }) => (
                <p key={label}>
                  <Swatch colour={colour} /> {label} <b>{shown}</b>
                </p>
              ))}
            </div>
          </>
        )}
      </div>
    </div>
  )
}

export function Swatch({ colour }: { colour: string }): VNode {
  return <span class="swatch" style={{ background: `var(${colour})` }} />
}
