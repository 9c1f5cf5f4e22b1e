import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { clock } from '../clock.ts'
import { Glyph } from '../components/glyph.tsx'
import { Now, Moment } from '../components/time.tsx'
import type { LookState } from '../store/looks.ts'
import { isPaused } from '../store/page-looks.ts'
import type { FullPlace } from '../store/place.ts'
import { session } from '../store/session.ts'
import { zone } from '../store/settings.ts'
import { useValue } from '../store/value.ts'
import { Trouble } from './trouble.tsx'

export interface PageProps {
  readonly place: FullPlace
}

interface FrameProps {
  /** For the browser's tab, and the heading if there is no other. */
  readonly title: string
  readonly heading?: ComponentChildren
  /** Shown after the heading, such as a state. */
  readonly beside?: ComponentChildren
  /** Breadcrumbs. */
  readonly crumbs?: ComponentChildren
  readonly look: LookState<unknown>
  readonly again: () => void
  readonly children: ComponentChildren
}

/** The layout of every page: the heading, the time of its data, the Pause button, and the error banner. */
export function Page({ title, look, again, ...props }: FrameProps): VNode {
  const environment = useValue(session)?.title
  useEffect(() => {
    document.title = [title, environment ?? 'Millrace'].join(', ')
  }, [title, environment])
  return (
    <Now.Provider value={look.data === null ? null : look.at}>
      {props.crumbs === undefined ? null : (
        <nav class="crumbs" aria-label="Breadcrumbs">
          {props.crumbs}
        </nav>
      )}
      <div class="title">
        <h1>{props.heading ?? title}</h1>
        {props.beside}
        <Live isKnown={look.data !== null} isFailed={look.fault !== null} at={look.at} />
      </div>
      <Trouble look={look} again={again} />
      {props.children}
    </Now.Provider>
  )
}

interface LiveProps {
  readonly at: number
  readonly isKnown: boolean
  readonly isFailed: boolean
}

function Live({ at, isKnown, isFailed }: LiveProps): VNode {
  const paused = useValue(isPaused)
  const isUtc = useValue(zone) === 'utc'
  return (
    <div class="live">
      {isKnown ? (
        <span>
          {paused ? 'Paused at ' : ''}
          <Moment at={at} /> {isUtc ? 'UTC' : 'local time'}
        </span>
      ) : isFailed ? null : (
        <Waiting />
      )}
      <button
        type="button"
        class="quiet"
        data-key="p"
        title={paused ? 'Resume updates (p)' : 'Pause updates (p)'}
        onClick={() => isPaused.set(!paused)}
      >
        <Glyph name={paused ? 'running' : 'paused'} tone="" /> {paused ? 'Resume' : 'Pause'}
      </button>
    </div>
  )
}

/** Shown only if the first response is slow, to avoid flicker. */
function Waiting(): VNode {
  const [isLong, setLong] = useState(false)
  useEffect(() => clock.after(1_000, () => setLong(true)), [])
  return <span role="status">{isLong ? 'Loading…' : ''}</span>
}
