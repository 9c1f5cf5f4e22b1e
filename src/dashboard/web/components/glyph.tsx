import type { VNode } from 'preact'
import type { GlyphName } from '../format/states.ts'

/** Rendered once; each `Glyph` refers to them. All are 16 by 16, in the colour of the text around them. */
export function GlyphShapes(): VNode {
  return (
    <svg class="shapes" width="0" height="0" aria-hidden="true">
      <defs>
        <symbol id="g-due" viewBox="0 0 16 16">
          <circle cx="8" cy="8" r="5.5" />
        </symbol>
        <symbol id="g-scheduled" viewBox="0 0 16 16">
          <circle cx="8" cy="8" r="6" />
          <path d="M8 4.8V8l2.2 1.6" />
        </symbol>
        <symbol id="g-retrying" viewBox="0 0 16 16">
          <path d="M13.2 6.2A5.6 5.6 0 1 0 13.6 9M13.6 2.6v3.8H9.8" />
        </symbol>
        <symbol id="g-refused" viewBox="0 0 16 16">
          <circle cx="8" cy="8" r="6" />
          <path class="bold" d="M5 8h6" />
        </symbol>
        <symbol id="g-paused" viewBox="0 0 16 16">
          <path class="bold" d="M5.5 3.5v9M10.5 3.5v9" />
        </symbol>
        <symbol id="g-suspended" viewBox="0 0 16 16">
          <path d="M4 2h8v2L8 8l4 4v2H4v-2l4-4-4-4z" />
        </symbol>
        <symbol id="g-running" viewBox="0 0 16 16">
          <path class="solid" d="M4.5 2.6v10.8L13 8z" />
        </symbol>
        <symbol id="g-completed" viewBox="0 0 16 16">
          <path class="bold" d="M3 8.6l3.3 3.3L13 4.6" />
        </symbol>
        <symbol id="g-dead" viewBox="0 0 16 16">
          <path class="solid" d="M5 1h6l4 4v6l-4 4H5l-4-4V5z" />
          <path class="cut" d="M5.6 5.6l4.8 4.8M10.4 5.6l-4.8 4.8" />
        </symbol>
        <symbol id="g-cancelled" viewBox="0 0 16 16">
          <circle cx="8" cy="8" r="6" />
          <path d="M3.9 12.1l8.2-8.2" />
        </symbol>
        <symbol id="g-decision" viewBox="0 0 16 16">
          <circle cx="8" cy="5.2" r="2.7" />
          <path d="M2.8 14c.5-3 2.6-4.4 5.2-4.4s4.7 1.4 5.2 4.4" />
        </symbol>
        <symbol id="g-merged" viewBox="0 0 16 16">
          <path d="M3 3.5c4 0 3 4.5 6 4.5h4M3 12.5c4 0 3-4.5 6-4.5M11 6l2 2-2 2" />
        </symbol>
        <symbol id="g-warn" viewBox="0 0 16 16">
          <path d="M8 2l6.5 11.5h-13zM8 6.5v3.3M8 11.7v.1" />
        </symbol>
        <symbol id="g-find" viewBox="0 0 16 16">
          <circle cx="7" cy="7" r="4.3" />
          <path d="M10.3 10.3L14 14" />
        </symbol>
      </defs>
    </svg>
  )
}

/** Always next to a label, so screen readers skip it. `tone` gives it the colour of another state. */
export function Glyph({ name, tone = name }: { name: GlyphName; tone?: string }): VNode {
  return (
    <svg class={`g ${tone}`} aria-hidden="true">
      <use href={`#g-${name}`} />
    </svg>
  )
}
