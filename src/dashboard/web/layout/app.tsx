import type { VNode } from 'preact'
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'
import type { PageName } from '../../api-types/overview.ts'
import { GlyphShapes } from '../components/glyph.tsx'
import { DoctorPage } from '../pages/doctor.tsx'
import { FailuresPage } from '../pages/failure-list/failure-list.tsx'
import { JobsPage } from '../pages/job-list/jobs-page.tsx'
import { KindsPage } from '../pages/kind-list.tsx'
import { LocksPage } from '../pages/lock-list.tsx'
import { MembersPage } from '../pages/member-list.tsx'
import { OutboxesPage } from '../pages/outbox-list.tsx'
import { OverviewPage } from '../pages/overview/overview.tsx'
import { QueuesPage } from '../pages/queue-list/queue-list.tsx'
import { SchedulesPage } from '../pages/schedule-list/schedule-list.tsx'
import { StreamsPage } from '../pages/stream-list/stream-list.tsx'
import { WorkersPage } from '../pages/worker-list/worker-list.tsx'
import { isMemberList } from '../store/member.ts'
import { restoreScroll } from '../store/place.ts'
import { route } from '../store/route.ts'
import { useSessionPolling } from '../store/session.ts'
import { theme } from '../store/settings.ts'
import { useValue } from '../store/value.ts'
import { DroppedFilters } from './dropped-filters.tsx'
import { Footer } from './footer.tsx'
import { FleetHeader, Header } from './header.tsx'
import { NoticeBar } from './notice-bar.tsx'
import { SignedOut } from './error-banner.tsx'
import type { PageProps } from './page.tsx'
import { AuditPage } from '../pages/audit-log.tsx'
import { DialogHost } from '../components/dialog-host.tsx'

const PAGES: Readonly<Record<PageName, (props: PageProps) => VNode>> = {
  overview: OverviewPage,
  jobs: JobsPage,
  failures: FailuresPage,
  queues: QueuesPage,
  workers: WorkersPage,
  schedules: SchedulesPage,
  streams: StreamsPage,
  locks: LocksPage,
  outboxes: OutboxesPage,
  audit: AuditPage,
  kinds: KindsPage,
  server: DoctorPage,
}

export function App(): VNode {
  const current = useValue(route)
  const error = useSessionPolling()
  const chosen = useValue(theme)
  useLayoutEffect(() => {
    document.documentElement.dataset['theme'] = chosen
  }, [chosen])
  const main = useRef<HTMLElement>(null)
  const isFirst = useRef(true)
  const key = `${current.page}/${current.of ?? ''}`
  // A page that was opened by a link starts at the top, also for screen readers.
  useLayoutEffect(() => {
    if (!isFirst.current) main.current?.focus({ preventScroll: true })
  }, [key])
  useEffect(() => {
    if (!isFirst.current) {
      // An open dialog blocks the focus above. By now, a dialog that opened this page has closed.
      if (document.activeElement === document.body) main.current?.focus()
      scrollTo(0, 0)
    }
    isFirst.current = false
  }, [key])
  useEffect(() => restoreScroll(current.entry), [current.entry])
  if (error?.kind === 'no-access')
    return (
      <main class="alone">
        <h1>You have no access to this dashboard.</h1>
      </main>
    )
  const Page = isMemberList ? MembersPage : PAGES[current.page]
  return (
    <>
      <GlyphShapes />
      {isMemberList ? <FleetHeader /> : <Header page={current.page} />}
      <main ref={main} tabIndex={-1}>
        <DroppedFilters route={current} />
        {error?.kind === 'signed-out' ? <SignedOut /> : <Page key={key} route={current} />}
      </main>
      <Footer />
      <DialogHost />
      <NoticeBar />
    </>
  )
}
