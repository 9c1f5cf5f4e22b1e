import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { clock } from '../clock.ts'
import { Glyph } from '../components/glyph.tsx'
import { Moment } from '../components/time.tsx'
import type { LookState } from '../store/looks.ts'
import { sentence } from '../format/states.ts'

/** Shown when the page could not be updated. The last data stays visible. */
export function Trouble({
  look,
  again,
}: {
  look: LookState<unknown>
  again: () => void
}): VNode | null {
  const { fault, data, retryAt } = look
  if (fault === null) return null
  if (fault.kind === 'signed-out') return <SignedOut />
  if (fault.kind === 'no-access') {
    return <p class="trouble">You have no access to this dashboard.</p>
  }
  return (
    <p class="trouble" role="alert">
      <Glyph name="warn" tone="dead" />
      <span>
        {data === null ? (
          <>
            {sentence(fault.message)} <code>{fault.code}</code>
          </>
        ) : (
          <>
            Not updated since <Moment at={look.at} />: {fault.message}.
          </>
        )}{' '}
        {retryAt === null ? null : <Countdown key={retryAt} until={retryAt} />}
      </span>
      <button type="button" onClick={again}>
        Try again
      </button>
    </p>
  )
}

export function SignedOut(): VNode {
  return (
    <p class="trouble" role="alert">
      <Glyph name="warn" tone="dead" />
      <span>
        You are signed out.{' '}
        <a href={location.href} onClick={reload}>
          Reload the page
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
