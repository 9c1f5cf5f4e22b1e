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
  const rows = [...TEXTS].map(([route, [response, text]]) => {
    const [method, name] = route.split(' ')
    const path = name === 'metrics' ? name : `api/${name}`
    const level = ROUTES.get(route)?.type === 'change' ? 'operate' : 'view'
    return `| ${method} | \`${path}\` | ${route.endsWith('health') ? 'none' : level} | ${response} | ${text} |`
  })
  const files = FILES.map(([name, title]) => `### ${title}\n\n\`\`\`ts\n${typesIn(name)}\n\`\`\`\n`)
  return `${HEAD}\n${TABLE}\n${rows.join('\n')}\n\n${ERRORS}\n## Types\n\n${files.join('\n')}`
}

/** The routes that the handler serves itself. */
const OTHERS = ['GET health', 'GET metrics', 'GET members']

const FILES: readonly (readonly [name: string, title: string])[] = [
  ['values', 'Common types'],
  ['requests', 'Requests'],
  ['overview', 'Session, overview, failures, doctor'],
  ['charts', 'Charts'],
  ['jobs', 'Jobs'],
  ['job-list', 'Lists of jobs'],
  ['queues', 'Queues and workers'],
  ['schedules', 'Schedules'],
  ['streams', 'Streams'],
  ['locks', 'Locks'],
  ['outboxes', 'Outboxes'],
  ['actions', 'Enqueueing, all queues, removing a schedule, audit log'],
]

function typesIn(name: string): string {
  const path = new URL(`../../src/dashboard/api-types/${name}.ts`, import.meta.url)
  const text = readFileSync(fileURLToPath(path), 'utf8')
  return text.replaceAll(/^import [^']*'[^']*'\n/gm, '').trim()
}

const HEAD = `# Dashboard API

The [dashboard](../guide/dashboard.md) does everything through this JSON API, so your scripts can use it too:

\`\`\`sh
npx --no-install millrace dashboard --port 4311
curl -s 'http://127.0.0.1:4311/api/jobs?state=dead&kind=charge-card&limit=1'
curl -s http://127.0.0.1:4311/api/jobs/retry -H 'content-type: application/json' \\
  -d '{"filter":{"state":["dead"],"kind":["charge-card"]},"why":"the card service is back"}'
\`\`\`

- **Reads** use \`GET\` with query parameters. Because URLs end up in logs, three reads use \`POST\` instead: the list of groups,
  the search for names, and any filter with \`group\`, \`dedupKey\`, \`search\`, \`text\` or \`error\`.
- **Changes** use \`POST\` with \`content-type: application/json\` and a body of at most 1 MB.
- **For a [fleet](../guide/dashboard.md#fleets)**, add \`?member=<name>\` to the URL, also with \`POST\`.
- **Times** are ISO 8601 strings in UTC. A request may use any offset, also as psql prints it: \`2030-01-31 13:00:00+01\`.
  In a URL, write \`+\` as \`%2B\`.
- **Lists** are paginated. To get the next page, pass the response's \`next\` as \`cursor\`. A search stops after a second, so a
  page can be empty and still have \`next\`.
- **Responses with \`refresh\`** are cached for each access level. Poll again after that many milliseconds. If you send
  \`If-None-Match\` and nothing has changed, the status is 304, and the headers \`millrace-at\` and \`millrace-refresh\` have the new
  time and interval. A response may include statistics that were cached earlier: \`millrace-read-at\` says when the oldest were read.

\`npm run reference\` generates this page from the source.

## Routes
`

const TABLE = `| Method | Route | Access level | Response | Description |
| --- | --- | --- | --- | --- |`

const ERRORS = `## Errors

An error response has the form \`{ "error": { "code": "UNKNOWN_JOB", "message": "…" } }\`. [Errors](errors.md) describes the
codes that come from the library.

| Status | Code | Meaning |
| --- | --- | --- |
| 400 | \`INVALID_OPTION\`, \`INVALID_NAME\`, \`INVALID_INPUT\`, \`NOT_JSON\` | The request is invalid. The message has the value and the fix |
| 401 | | \`millrace dashboard\` only: the password is missing or wrong |
| 403 | \`NO_ACCESS\` | The viewer has no access |
| 403 | \`READ_ONLY\` | The viewer's level is \`view\` |
| 403 | \`DELETE_DISABLED\` | \`allowDelete\` is not set |
| 403 | \`NO_PAYLOADS\` | A viewer who may not see payloads requested a log, the list of groups, or a search in inputs, keys, groups or the messages of errors |
| 403 | \`CROSS_SITE\` | The request comes from a page on another site |
| 404 | \`UNKNOWN_JOB\`, \`UNKNOWN_SCHEDULE\`, \`EVENTS_TRIMMED\`, \`UNKNOWN_ROUTE\` | The object or route does not exist |
| 409 | \`CONFLICT\` | The state is not the one that the request names. The message says what it is now |
| 413 | \`PAYLOAD_TOO_LARGE\` | The body or the payload is too large |
| 429 | | \`millrace dashboard\` only: too many wrong passwords |
| 500 | \`FAILED\` | An unexpected error. See the server's log |
| 503 | \`DATABASE\`, \`CLOSED\`, \`NOT_MIGRATED\` | The database or the client is unavailable. The response has a \`retry-after\` header |
`

type Text = readonly [response: string, text: string]

const CHANGED = '`ChangeResponse`'
const TEXTS: ReadonlyMap<string, Text> = new Map<string, Text>([
  ['GET session', ['`SessionResponse`', 'The viewer and their permissions']],
  [
    'GET overview',
    ['`OverviewResponse`', 'Findings, and statistics for all queues. Parameter: `byCause`'],
  ],
  [
    'GET charts',
    [
      '`ChartsResponse`',
      'Throughput, failures, wait time and backlog. Parameters: `queue`, `kind`, `last` (`1h`, `6h`, `24h`, `7d`, `30d` or `90d`)',
    ],
  ],
  ['GET charts/kinds', ['`ChartKindsResponse`', 'The queues and kinds that have or had jobs']],
  [
    'GET attention',
    ['`AttentionResponse`', 'The findings alone, or the last ones while the database is slow'],
  ],
  [
    'GET doctor',
    ['`DoctorResponse`', 'Problems with the server and the jobs, and the checks that ran'],
  ],
  [
    'GET jobs',
    [
      '`JobListResponse`',
      'Lists jobs. Parameters: the fields of `JobsQuery`. A list of only dead jobs is ordered by time of death',
    ],
  ],
  ['POST jobs/query', ['`JobListResponse`', 'The same, with `JobsQuery` as the body']],
  [
    'GET jobs/<id>',
    [
      '`JobPageResponse`',
      'A job, why it is waiting, and its history. `byCause=true` counts `sameError` by cause. `full=true` includes documents over 64 kB',
    ],
  ],
  [
    'GET jobs/<id>/journal',
    [
      '`PageResponse<EntryResponse>`',
      'The history of a job. Parameters: `order`, `limit`, `cursor`',
    ],
  ],
  [
    'GET jobs/<id>/log',
    [
      '`PageResponse<LogLineResponse>`',
      'The log of a job, for viewers who may see payloads. Parameters: `order`, `limit`, `cursor`',
    ],
  ],
  [
    'GET jobs/<id>/steps',
    [
      '`PageResponse<StepResponse>`',
      'The steps of a workflow. Parameters: `order`, `limit`, `cursor`. `full=true` includes values over 2 kB',
    ],
  ],
  ['GET jobs/<id>/timeline', ['`TimelineResponse`', 'The steps that the timeline draws']],
  ['GET jobs/<id>/children', ['`ChildrenResponse`', 'The newest child jobs of a workflow']],
  ['POST jobs/signal', [CHANGED, 'Body: `SignalRequest`. `applied` is 0 if the job has ended']],
  ['POST jobs/cancel', [CHANGED, 'Body: `CancelRequest`']],
  ['POST jobs/retry', [CHANGED, 'Body: `RetryRequest`']],
  ['POST jobs/acknowledge', [CHANGED, 'Body: `ChangeRequest`. Applies to dead jobs']],
  ['POST jobs/reschedule', [CHANGED, 'Body: `RescheduleRequest`']],
  [
    'POST jobs/remove',
    [CHANGED, 'Body: `RemoveRequest`. Requires `allowDelete`. Running jobs are not deleted'],
  ],
  ['POST jobs/enqueue', ['`EnqueueResponse`', 'Body: `EnqueueRequest`']],
  ['GET kinds/published', ['`PublishedKindsResponse`', 'The kinds that workers have published']],
  ['GET kinds', ['`KindsResponse`', 'The kinds and queues in use']],
  [
    'GET kinds/options',
    ['`KindOptionsResponse`', 'The options that a new job of `kind` would get'],
  ],
  [
    'GET decisions',
    ['`AuditResponse`', 'The audit log. Parameters: `what`, `name`, `limit`, `cursor`'],
  ],
  ['POST jobs/copy', ['`EnqueueResponse`', 'Body: `CopyRequest`']],
  [
    'GET failures',
    [
      '`FailuresResponse`',
      'Failures grouped by kind and error. Parameters: `last` (such as `1h`), `kind`, [`byCause`](inspection.md#failure-groups)',
    ],
  ],
  ['GET queues', ['`QueuesResponse`', 'Queues with their limits, and statistics by kind']],
  [
    'GET queues/next',
    ['`NextJobsResponse`', 'The next jobs in a queue. Parameters: `queue`, `limit`'],
  ],
  ['GET queues/backlog', ['`BacklogResponse`', 'The binding limit of `queue`, and when it drains']],
  [
    'GET queues/decisions',
    ['`DecisionsResponse`', 'The last 10 changes to `queue` and its groups'],
  ],
  [
    'POST queues/groups',
    ['`GroupsResponse`', 'Body: `GroupsQuery`. Only for viewers who may see payloads'],
  ],
  ['GET queues/exists', ['`QueueExistsResponse`', 'Whether `queue` is known']],
  ['POST queues/pause', ['`QueueChangeResponse`', 'Body: `QueueRequest`']],
  ['POST queues/resume', ['`QueueChangeResponse`', 'Body: `QueueRequest`. Also ends a hold']],
  ['POST queues/pause-all', ['`AllQueuesResponse`', 'Pauses all queues that are currently in use']],
  [
    'POST queues/resume-all',
    ['`AllQueuesResponse`', 'Resumes only the queues that `pause-all` paused'],
  ],
  [
    'POST queues/limit',
    ['`QueueChangeResponse`', 'Body: `QueueRequest`. `limits` replaces the override'],
  ],
  [
    'POST queues/defaults',
    ['`QueueChangeResponse`', 'Body: `QueueRequest`. `defaults` replaces the previous defaults'],
  ],
  [
    'GET workers',
    [
      '`WorkersResponse`',
      'The workers seen in the last day, with their running jobs. Parameters: `text` (part of a name), `queue`, `kind`, `status` (`live`, `busy`, `idle`, `lost`, `stopped`)',
    ],
  ],
  [
    'GET schedules',
    [
      '`SchedulesResponse`',
      'All schedules, or the one with `name`. If there are more than 100, each has only its next fire time. `limit` (up to 100), `cursor` or `text` (part of a name or kind) selects a page instead',
    ],
  ],
  ['POST schedules/query', ['`SchedulesResponse`', 'The same, with the parameters in the body']],
  ['POST schedules/pause', ['`PauseScheduleResponse`', 'Body: `NameRequest`']],
  ['POST schedules/resume', ['`PauseScheduleResponse`', 'Body: `NameRequest`']],
  [
    'POST schedules/remove',
    ['`RemoveScheduleResponse`', 'Body: `NameRequest`. Requires `allowDelete`'],
  ],
  [
    'POST schedules/run',
    ['`RunScheduleResponse`', 'Body: `NameRequest`. Enqueues the job of the schedule now'],
  ],
  ['GET streams', ['`StreamsResponse`', 'Streams with their consumers']],
  [
    'GET streams/events',
    [
      '`EventsResponse`',
      'The events of a stream. Parameters: `stream`, `after` (an offset), `limit`',
    ],
  ],
  ['GET locks', ['`LocksResponse`', 'Up to 1 000 locks. Parameter: `after` (a name)']],
  [
    'POST locks/release',
    ['`ReleaseResponse`', 'Body: `ReleaseRequest`. The holder may still be running'],
  ],
  [
    'GET outboxes',
    [
      '`OutboxesResponse`',
      'The keys that are halted or furthest behind. `outbox` selects one outbox',
    ],
  ],
  ['POST outboxes/skip', ['', 'Body: `SkipRequest`']],
  [
    'POST names',
    [
      '`NamesResponse`',
      'Finds kinds, queues, schedules, streams, locks and outboxes. Body: `text`',
    ],
  ],
  ['GET members', ['`MembersResponse`', 'Only for a fleet: its members, worst first']],
  ['GET health', ['', '200 if the database responds within a second, otherwise 503. No body']],
  ['GET metrics', ['text', 'Metrics for Prometheus']],
])
