import type { VNode } from 'preact'
import { Glyph } from '../components/glyph.tsx'
import { routeUrl } from '../format/route-url.ts'
import { hasDroppedFilters, navigate } from '../store/route.ts'
import type { PageProps } from './page.tsx'

/** Names what the URL asks for and the page does not apply. */
export function DroppedFilters({ route }: PageProps): VNode | null {
  if (!hasDroppedFilters(route)) return null
  const { page, of, query, hidden, lost, ignored } = route
  const accept = (): void => navigate(routeUrl(page, of, Object.fromEntries(query)), hidden, true)
  return (
    <p class="error-banner dropped-filters" role="alert">
      <Glyph name="warn" tone="dead" />
      <span>
        {lost.length === 0
          ? null
          : `This link has lost its filter by ${lost.join(' and ')}, which is never part of a URL. `}
        {ignored.length === 0 ? null : (
          <>
            Not understood, and ignored: <bdi>{ignored.join(', ')}</bdi>.{' '}
          </>
        )}
        The page may show other results than intended.
      </span>
      <button type="button" onClick={accept}>
        Continue
      </button>
    </p>
  )
}
