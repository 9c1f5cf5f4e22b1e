import type { VNode } from 'preact'
import type {
  FindingResponse,
  OverviewResponse,
  PageName,
  LinkResponse,
} from '../../api-types/overview.ts'
import { traitsOf } from '../../../core/finding-rules.ts'
import { causesFirst } from '../../../core/format/causes-first.ts'
import { cureParts } from '../../../core/format/cure-parts.ts'
import type { Route } from '../format/route-url.ts'
import { sentence } from '../../../core/format/sentence.ts'
import { OVERVIEW_PATH } from '../store/overview-path.ts'
import { route } from '../store/route.ts'
import { useQuery } from '../store/use-query.ts'
import { useValue } from '../store/value.ts'
import { Glyph } from './glyph.tsx'
import { Sentence } from './time.tsx'
import { Link } from './link.tsx'

const LINKS: Readonly<Record<PageName, string>> = {
  overview: 'Open overview',
  jobs: 'Open job',
  failures: 'Open failures',
  queues: 'Open queue',
  workers: 'Show workers',
  schedules: 'Open schedule',
  streams: 'Open stream',
  locks: 'Show locks',
  kinds: 'Show kinds',
  outboxes: 'Open outbox',
  audit: 'Show the audit log',
  server: 'Check the server',
}

/** The findings that link to the current page, with their advice. */
export function PageFindings(): VNode | null {
  const current = useValue(route)
  const { data } = useQuery<OverviewResponse>(OVERVIEW_PATH, current.of === null ? 30_000 : 5_000)
  const findings = (data?.attention ?? [])
    .filter(({ page, related }) => leadsTo(page, current) || (related && leadsTo(related, current)))
    // The page of a refused job has the same error and advice.
    .filter(({ rule }) => rule !== 'runs-refused' || current.of === null)
  return findings.length === 0 ? null : <Findings of={findings} here={current.page} />
}

function leadsTo({ name, of, query }: LinkResponse, current: Route): boolean {
  if (name !== current.page) return false
  if (query === undefined) return of === current.of
  return Object.entries(query).every(([key, value]) => (current.query.get(key) ?? '') === value)
}

/** One line for each finding, with links to the other pages that have details. All pages but the overview show the advice. */
export function Findings({ of, here }: { of: readonly FindingResponse[]; here: PageName }): VNode {
  const current = useValue(route)
  const lines = causesFirst(of).flatMap((group) => {
    const [first] = group
    if (first.cause === undefined) return [{ finding: first, isVictim: false }]
    return [
      { finding: causeAsFinding(first, first.cause), isVictim: false },
      ...group.map((finding) => ({ finding, isVictim: true })),
    ]
  })
  return (
    <ul class="findings">
      {lines.map(({ finding, isVictim }, at) => (
        <li
          key={`${finding.code} ${finding.subject} ${at}`}
          class={isVictim ? 'victim' : undefined}
        >
          <Glyph
            name={traitsOf(finding)?.glyph ?? 'warn'}
            tone={finding.level === 'error' ? 'dead' : 'retrying'}
          />
          <p>
            <span class="sr-only">{finding.level === 'error' ? 'Error: ' : 'Warning: '}</span>
            <Message {...finding} />
            {here !== 'overview' && finding.cure !== '' ? <Cure {...finding} /> : null}
          </p>
          {[finding.page, finding.related].map((link) =>
            link === undefined || leadsTo(link, current) ? null : <DetailsLink {...link} />,
          )}
        </li>
      ))}
    </ul>
  )
}

function causeAsFinding(
  { code, level, since }: FindingResponse,
  { kind, message }: NonNullable<FindingResponse['cause']>,
): FindingResponse {
  const page: LinkResponse = { name: 'jobs', of: null, query: { state: 'running', kind } }
  return { code, level, since, subject: kind, message, cure: '', page }
}

function Message({ subject, message }: FindingResponse): VNode {
  const isNamed = subject === null || message.startsWith(subject)
  const rest = subject !== null && isNamed ? message.slice(subject.length) : message
  return (
    <>
      {subject === null ? null : (
        <b>
          <bdi>{subject}</bdi>
        </b>
      )}
      {isNamed ? '' : ': '}
      <Sentence text={subject === null ? sentence(rest) : `${rest.replace(/\.$/, '')}.`} />
    </>
  )
}

export function Cure({ cure }: { readonly cure: string }): VNode {
  return (
    <span class="cure">
      {cureParts(cure).map(({ text, isCommand }) =>
        isCommand ? <code key={text}>{text}</code> : text,
      )}
    </span>
  )
}

function DetailsLink({ name, of, query }: LinkResponse): VNode {
  return query === undefined ? (
    <Link page={name} of={of}>
      {LINKS[name]}
    </Link>
  ) : (
    <Link page={name} query={query}>
      {name === 'jobs' ? `Show ${query['state']} jobs` : LINKS[name]}
    </Link>
  )
}
