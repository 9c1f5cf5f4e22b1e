import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { clock } from '../clock.ts'
import { Glyph } from '../components/glyph.tsx'
import { Moment } from '../components/time.tsx'
import { member } from '../store/member.ts'
import { sentence } from '../../../core/format/sentence.ts'
import { useFailedQuery } from '../store/use-query.ts'
import type { Query } from '../store/use-query.ts'

/** Shown when the page, or a part that loads separately, could not be updated. The last data stays visible. */
export function ErrorBanner({ query: main }: { query: Query<unknown> }): VNode | null {
  const part = useFailedQuery()
  const query = main.error === null && part !== null ? part : main
  const { error, data, retryAt, refetch } = query
  if (error === null) return null
  if (error.kind === 'signed-out') return <SignedOut />
  if (error.kind === 'no-access') {
    return (
      <p class="error-banner">
        {member === null
          ? 'You have no access to this dashboard.'
          : 'This member was removed, or you have no access to it.'}
      </p>
    )
  }
  return (
    <p class="error-banner" role="alert">
      <Glyph name="warn" tone="dead" />
      <span>
        {data === null ? (
          sentence(
            query === main
              ? error.message
              : `A part of this page could not be loaded: ${error.message}`,
          )
        ) : (
          <>
            {query === main ? 'Not updated' : 'A part of this page was not updated'} since{' '}
            <Moment at={query.readAt ?? query.at} />: {error.message}.
          </>
        )}{' '}
        {retryAt === null ? null : <Countdown key={retryAt} until={retryAt} />}
      </span>
      <button type="button" onClick={refetch}>
        Try again
      </button>
    </p>
  )
}

export function SignedOut(): VNode {
  return (
    <p class="error-banner" role="alert">
      <Glyph name="warn" tone="dead" />
      <span>
        You are signed out.{' '}
        {/* The application redirects the page to its login, which then knows the way back. */}
        <a href={location.href} onClick={reload}>
          Sign in
        </a>
      </span>
    </p>
  )
}

function reload(event: Event): void {
  event.preventDefault()
  location.reload()
}

/** Hidden from screen readers, which would announce it every second. */
function Countdown({ until }: { until: number }): VNode {
  const [now, setNow] = useState(clock.now())
  useEffect(() => clock.after(1_000, () => setNow(clock.now())), [now])
  const seconds = Math.ceil((until - now) / 1_000)
  return (
    <span aria-hidden="true">
      {seconds > 0 ? `Trying again in ${seconds} s.` : 'Trying again.'}
    </span>
  )
}
