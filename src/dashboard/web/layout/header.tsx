import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { FindingResponse, OverviewResponse, PageName } from '../../api-types/overview.ts'
import { useQuery } from '../store/use-query.ts'
import { session } from '../store/session.ts'
import { useValue } from '../store/value.ts'
import { PAGES, fragmentOf } from '../format/fragment.ts'
import { countText } from '../format/numbers.ts'
import { Icon, PAGE_INFO } from './page-info.tsx'
import { Search } from './search.tsx'

// The header polls less often than the overview, which uses the same query.
const POLL_INTERVAL_MS = 30_000
const LOGO = 'M2 13V3l6 6 6-6v10'

export function Header({ page }: { page: PageName }): VNode {
  const viewer = useValue(session)
  const { data } = useQuery<OverviewResponse>('overview', POLL_INTERVAL_MS)
  const dead = data?.deadInLastHour
  const nav = useRef<HTMLElement>(null)
  useEffect(() => {
    const current = nav.current?.querySelector('[aria-current]')
    current?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }, [page])
  return (
    <header>
      <div class="bar">
        <a class="brand" href="#/">
          <Icon path={LOGO} /> Millrace
        </a>
        <bdi class="env" title={viewer?.title}>
          {viewer?.title}
        </bdi>
        <nav aria-label="Pages" ref={nav}>
          {PAGES.map(([name, title], at) => (
            <a
              key={name}
              href={fragmentOf(name)}
              data-key={at < 10 ? String((at + 1) % 10) : undefined}
              aria-current={name === page ? 'page' : undefined}
            >
              <Icon path={PAGE_INFO[name].icon} /> {title}
              {name === 'overview' ? <FindingCount of={data?.attention ?? []} /> : null}
              {name === 'failures' && dead !== undefined && dead.value > 0 ? (
                <span class="count" title="Jobs that died in the last hour">
                  {countText(dead)}
                </span>
              ) : null}
            </a>
          ))}
        </nav>
        <Search />
      </div>
    </header>
  )
}

/** Shows on every page that something needs attention. */
function FindingCount({ of }: { of: readonly FindingResponse[] }): VNode | null {
  if (of.length === 0) return null
  const hasError = of.some(({ level }) => level === 'error')
  return (
    <span class={hasError ? 'count' : 'count warning'} title="Findings that need attention">
      {of.length}
    </span>
  )
}
