import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { ROUTES } from '../../src/dashboard/routes/routes.ts'

/** `docs/reference/dashboard-api.md`: the routes, and the types that server and page are written against. */
export function dashboardApiPage(): string {
  const known = new Set([...ROUTES.keys(), ...OTHERS])
  const missing = [...known].filter((route) => !TEXTS.has(route))
  const old = [...TEXTS.keys()].filter((route) => !known.has(route))
  if (missing.length + old.length > 0) {
    throw new Error(
      `dashboard-api-page.ts lacks a text for [${missing.join()}], and has one too many for [${old.join()}]`,
    )
  }
  const rows = [...TEXTS].map(([route, [answer, text]]) => {
    const [method, name] = route.split(' ')
    const path = name === 'metrics' ? name : `api/${name}`
    const level = ROUTES.get(route)?.type === 'change' ? 'operate' : 'view'
    return `| ${method} | \`${path}\` | ${route.endsWith('health') ? 'none' : level} | ${answer} | ${text} |`
  })
  const files = FILES.map(([name, title]) => `### ${title}\n\n\`\`\`ts\n${typesIn(name)}\n\`\`\`\n`)
  return `${HEAD}\n${TABLE}\n${rows.join('\n')}\n\n${ERRORS}\n## Types\n\n${files.join('\n')}`
}

/** Those that the handler answers itself. */
const OTHERS = ['GET health', 'GET metrics']

const FILES: readonly (readonly [name: string, title: string])[] = [
  ['values', 'Common to all answers'],
  ['requests', 'Requests'],
  ['overview', 'Session, overview, failures, doctor'],
  ['charts', 'Charts'],
  ['jobs', 'Jobs'],
  ['operations', 'Queues, workers, schedules, streams, locks, outboxes'],
  ['actions', 'Enqueueing, all queues, removing a schedule, audit log'],
]

function typesIn(name: string): string {
  const path = new URL(`../../src/dashboard/api-types/${name}.ts`, import.meta.url)
  const text = readFileSync(fileURLToPath(path), 'utf8')
  return text.replaceAll(/^import [^']*'[^']*'\n/gm, '').trim()
}

const HEAD = `# JSON API of the dashboard

Everything that the page of the [dashboard](../guide/dashboard.md) does goes through this API, so scripts can do the same:

\`\`\`sh
npx --no-install millrace dashboard --port 4311
curl -s 'http://127.0.0.1:4311/api/jobs?state=dead&kind=charge-card&limit=1'
curl -s http://127.0.0.1:4311/api/jobs/retry -H 'content-type: application/json' \\
  -d '{"filter":{"state":["dead"],"kind":["charge-card"]},"why":"the card service is back"}'
\`\`\`

- Reads are \`GET\`, with names in the query string. Where a filter has \`group\`, \`dedupKey\`, \`search\`, \`text\` or \`error\`, and for
  the list of groups, the read is a \`POST\`: addresses are written to logs.
- Changes are \`POST\` with a JSON body of at most 1 MB and \`content-type: application/json\`.
- Times are ISO 8601 in UTC. A page of a list has \`next\`: pass it as \`cursor\`. A page may be empty and still have \`next\`,
  because a search stops after a second.
- Answers with \`refresh\` are shared between all who ask. Ask again after so many milliseconds. With \`If-None-Match\` an
  unchanged answer is 304; the headers \`millrace-at\` and \`millrace-refresh\` have its new time.

\`npm run reference\` writes this page from the source.

## Routes
`

const TABLE = `| | route | level | answer | |
| --- | --- | --- | --- | --- |`

const ERRORS = `## Errors

Errors are \`{ "error": { "code": "UNKNOWN_JOB", "message": "…" } }\`. [Errors](errors.md) describes the codes of Millrace.

| status | codes |
| --- | --- |
| 400 | \`INVALID_OPTION\`, \`INVALID_NAME\`, \`INVALID_INPUT\`, \`NOT_JSON\`: the message has the value and the cure |
| 401 | the password of the command is missing or wrong |
| 403 | \`NO_ACCESS\`; \`READ_ONLY\`: the level is \`view\`; \`DELETE_DISABLED\`: \`allowDelete\` is not set; \`NO_PAYLOADS\`: a search in inputs, keys or groups, or the list of groups, by a viewer who may not see them; \`CROSS_SITE\`: the request comes from a page of another site |
| 404 | \`UNKNOWN_JOB\`, \`UNKNOWN_SCHEDULE\`, \`EVENTS_TRIMMED\`, \`UNKNOWN_ROUTE\` |
| 413 | \`PAYLOAD_TOO_LARGE\` |
| 500 | \`FAILED\`: the log of the server says what |
| 503 | \`DATABASE\`, \`CLOSED\`, \`NOT_MIGRATED\`, with \`retry-after\` |
`

type Text = readonly [answer: string, text: string]

const CHANGED = '`ChangeResponse`'
const TEXTS: ReadonlyMap<string, Text> = new Map<string, Text>([
  ['GET session', ['`SessionResponse`', 'who looks, and what they may do']],
  ['GET overview', ['`OverviewResponse`', 'what needs attention, and the numbers of all queues']],
  [
    'GET charts',
    [
      '`ChartsResponse`',
      'throughput, failures, wait time and backlog; `queue`, `kind`, `last` (`1h`, `6h`, `24h`, `7d`, `30d` or `90d`)',
    ],
  ],
  ['GET charts/kinds', ['`ChartKindsResponse`', 'the queues and kinds that have or had jobs']],
  [
    'GET doctor',
    ['`DoctorResponse`', 'what is wrong with the server and the jobs, and what was checked'],
  ],
  [
    'GET jobs',
    [
      '`JobsResponse`',
      'members of `JobsQuery` in the query string; dead jobs alone come in the order of their deaths',
    ],
  ],
  ['POST jobs/query', ['`JobsResponse`', 'the same with `JobsQuery` as the body']],
  [
    'GET jobs/<id>',
    [
      '`JobPageResponse`',
      'the job, why it waits, its history. `full=true` has documents over 64 kB too',
    ],
  ],
  [
    'GET jobs/<id>/journal',
    ['`PageResponse<EntryResponse>`', 'its history; `order`, `limit`, `cursor`'],
  ],
  [
    'GET jobs/<id>/log',
    [
      '`PageResponse<LogLineResponse>`',
      'its log, for viewers who see payloads; `order`, `limit`, `cursor`',
    ],
  ],
  [
    'GET jobs/<id>/steps',
    [
      '`PageResponse<StepResponse>`',
      'its steps; `order`, `limit`, `cursor`. `full=true` has values over 2 kB too',
    ],
  ],
  ['GET jobs/<id>/children', ['`ChildrenResponse`', 'its newest child jobs']],
  ['POST jobs/signal', [CHANGED, '`SignalRequest`; `applied` is 0 if the job has ended']],
  ['POST jobs/cancel', [CHANGED, '`CancelRequest`']],
  ['POST jobs/retry', [CHANGED, '`RetryRequest`']],
  ['POST jobs/reschedule', [CHANGED, '`RescheduleRequest`']],
  ['POST jobs/remove', [CHANGED, '`ChangeRequest`; needs `allowDelete`. Running jobs stay']],
  ['POST jobs/enqueue', ['`EnqueueResponse`', '`EnqueueRequest`']],
  ['GET kinds', ['`KindsResponse`', 'the kinds and queues in use']],
  ['GET kinds/options', ['`KindOptionsResponse`', 'what a new job of `kind` would get']],
  ['GET decisions', ['`AuditResponse`', 'the audit log; `what`, `name`, `limit`, `cursor`']],
  ['POST jobs/copy', ['`CopyResponse`', '`CopyRequest`']],
  ['GET failures', ['`FailuresResponse`', 'groups by kind and error; `last` such as `1h`, `kind`']],
  ['GET queues', ['`QueuesResponse`', 'queues with their limits, and the numbers of their kinds']],
  ['GET queues/next', ['`NextJobsResponse`', 'the next jobs of `queue`, at most `limit`']],
  [
    'GET queues/decisions',
    ['`DecisionsResponse`', 'the last 10 manual changes of `queue` and its groups'],
  ],
  [
    'POST queues/groups',
    ['`GroupsResponse`', '`GroupsQuery`; only for a viewer who may see payloads'],
  ],
  ['POST queues/pause', ['', '`QueueRequest`']],
  ['POST queues/resume', ['', '`QueueRequest`; also ends a hold']],
  ['POST queues/pause-all', ['`AllQueuesResponse`', 'pauses the queues that are in use now']],
  ['POST queues/resume-all', ['`AllQueuesResponse`', 'resumes only those that `pause-all` paused']],
  ['POST queues/limit', ['', '`QueueRequest`; `limits` replaces the override']],
  ['POST queues/defaults', ['', '`QueueRequest`; `defaults` replaces those that were set']],
  [
    'GET workers',
    [
      '`WorkersResponse`',
      'workers of the last day, with their running jobs; `text` (part of a name), `queue`, `kind`, `status` (`live`, `busy`, `idle`, `lost`, `stopped`)',
    ],
  ],
  [
    'GET schedules',
    [
      '`SchedulesResponse`',
      'all, or the one with `name`. Of more than 100 the list has the next time only',
    ],
  ],
  ['POST schedules/pause', ['', '`NameRequest`']],
  ['POST schedules/resume', ['', '`NameRequest`']],
  ['POST schedules/remove', ['`RemoveScheduleResponse`', '`NameRequest`; needs `allowDelete`']],
  ['POST schedules/run', ['`CopyResponse`', '`NameRequest`: enqueues its job now']],
  ['GET streams', ['`StreamsResponse`', 'streams with their consumers']],
  [
    'GET streams/events',
    ['`EventsResponse`', 'events of `stream` after the offset `after`, at most `limit`'],
  ],
  ['GET locks', ['`LocksResponse`', 'at most 1,000; those after the name `after`']],
  ['POST locks/release', ['', '`NameRequest`: its holder may still be at work']],
  ['GET outboxes', ['`OutboxesResponse`', 'keys that a dead message stops']],
  ['POST outboxes/skip', ['', '`SkipRequest`']],
  ['GET health', ['', '200 if the database answers within a second, else 503; no body']],
  ['GET metrics', ['text', 'metrics for Prometheus']],
])
