import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { FindingResponse, OverviewResponse, PageName } from '../../api-types/overview.ts'
import { Name } from '../components/labels.tsx'
import { member, memberUrl } from '../store/member.ts'
import { OVERVIEW_PATH } from '../store/overview-path.ts'
import { useQuery } from '../store/use-query.ts'
import { linkTo } from '../store/route.ts'
import { session } from '../store/session.ts'
import { useValue } from '../store/value.ts'
import { PAGES, routeUrl } from '../format/route-url.ts'
import { countText } from '../format/numbers.ts'
import { Icon, PAGE_INFO } from './page-info.tsx'
import { Search } from './search.tsx'

// The header polls less often than the overview, which uses the same query.
const POLL_INTERVAL_MS = 30_000
const LOGO = 'M2 13V3l6 6 6-6v10'

export function Header({ page }: { page: PageName }): VNode {
  const { data } = useQuery<OverviewResponse>(OVERVIEW_PATH, POLL_INTERVAL_MS)
  const dead = data?.deadInLastHour
  const nav = useRef<HTMLElement>(null)
  useEffect(() => {
    const current = nav.current?.querySelector('[aria-current]')
    current?.scrollIntoView({ block: 'nearest', inline: 'center' })
  }, [page])
  return (
    <header>
      <div class="bar">
        <Brand />
        {member === null ? null : (
          <div class="member">
            <a href={memberUrl(null)}>All members</a> / <Name>{member}</Name>
          </div>
        )}
        <nav aria-label="Pages" ref={nav}>
          {PAGES.map(([name, title], at) => (
            <a
              key={name}
              {...linkTo(routeUrl(name))}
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

/** The header of the list of members. */
export function FleetHeader(): VNode {
  return (
    <header>
      <div class="bar fleet">
        <Brand />
      </div>
    </header>
  )
}

function Brand(): VNode {
  const title = useValue(session)?.title
  return (
    <>
      <a class="brand" {...linkTo(routeUrl('overview'))}>
        <Icon path={LOGO} /> Millrace
      </a>
      <bdi class="env" title={title}>
        {title}
      </bdi>
    </>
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
