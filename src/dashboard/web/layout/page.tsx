import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { clock } from '../clock.ts'
import { PageFindings } from '../components/findings.tsx'
import { Now, Moment } from '../components/time.tsx'
import { isPaused } from '../store/use-query.ts'
import type { Query } from '../store/use-query.ts'
import { isMemberList, member } from '../store/member.ts'
import { route } from '../store/route.ts'
import type { FullRoute } from '../store/route.ts'
import { session } from '../store/session.ts'
import { zone } from '../store/settings.ts'
import { useValue } from '../store/value.ts'
import { ErrorBanner } from './error-banner.tsx'
import { PAGE_INFO } from './page-info.tsx'
import { Link } from '../components/link.tsx'

export interface PageProps {
  readonly route: FullRoute
}

interface PageLayoutProps {
  /** For the browser's tab, and the heading if there is no other. */
  readonly title: string
  readonly heading?: ComponentChildren
  /** Shown after the heading, such as a state. */
  readonly beside?: ComponentChildren
  /** Breadcrumbs. */
  readonly crumbs?: ComponentChildren
  /** The title of the list that the page of one item links back to, unless it has `crumbs`. */
  readonly parent?: string
  readonly query: Query<unknown>
  readonly children: ComponentChildren
}

/** The layout of every page: the heading, the time of its data, the auto-refresh switch, and the error banner. */
export function Page({ title, query, parent, ...props }: PageLayoutProps): VNode {
  const environment = useValue(session)?.title
  const { page, of } = useValue(route)
  const description = of === null && !isMemberList ? PAGE_INFO[page].description : null
  useEffect(() => {
    document.title = [title, member, environment || 'Millrace'].filter(Boolean).join(', ')
  }, [title, environment])
  return (
    <Now.Provider value={query.data === null ? null : query.at}>
      {of === null || (props.crumbs ?? parent) === undefined ? null : (
        <nav class="crumbs" aria-label="Breadcrumbs">
          {props.crumbs ?? (
            <>
              <Link page={page}>{parent}</Link> / <bdi>{of}</bdi>
            </>
          )}
        </nav>
      )}
      <div class="title">
        <h1>{props.heading ?? title}</h1>
        {props.beside}
        <LiveStatus
          hasData={query.data !== null}
          isFailed={query.error !== null}
          at={query.readAt ?? query.at}
        />
      </div>
      {description === null ? null : <p class="lead description">{description}</p>}
      <ErrorBanner query={query} />
      {isMemberList || page === 'overview' || page === 'server' ? null : <PageFindings />}
      {props.children}
    </Now.Provider>
  )
}

interface LiveStatusProps {
  readonly at: number
  readonly hasData: boolean
  readonly isFailed: boolean
}

function LiveStatus({ at, hasData, isFailed }: LiveStatusProps): VNode {
  const paused = useValue(isPaused)
  const isUtc = useValue(zone) === 'utc'
  return (
    <div class="live">
      {hasData ? (
        <span>
          {paused ? 'As of ' : 'Updated '}
          <Moment at={at} /> {isUtc ? 'UTC' : 'local time'}
        </span>
      ) : isFailed ? null : (
        <LoadingIndicator />
      )}
      <button
        type="button"
        class="quiet switch"
        role="switch"
        aria-checked={!paused}
        data-key="p"
        title="Shortcut: p"
        onClick={() => isPaused.set(!paused)}
      >
        Auto-refresh
      </button>
    </div>
  )
}

/** Shown only if the first response is slow, to avoid flicker. */
function LoadingIndicator(): VNode {
  const [isSlow, setSlow] = useState(false)
  useEffect(() => clock.after(1_000, () => setSlow(true)), [])
  return <span role="status">{isSlow ? 'Loading…' : ''}</span>
}
