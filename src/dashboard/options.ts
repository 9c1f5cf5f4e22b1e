import { checkBoolean } from '../core/options.ts'
import { checkDuration } from '../core/time/duration.ts'
import { isDateOrTemporal } from '../core/time/temporal.ts'
import { InvalidOptionError } from '../errors.ts'
import type { DurationInput, JobKind } from '../index.ts'
import type { Access, AccessCheck } from './access.ts'
import { hideSecrets } from './secrets/hide-secrets.ts'
import type { Redact } from './secrets/redactor.ts'

/** Options for `dashboard()`. Only `access` is required. */
export interface DashboardOptions<Context> {
  /**
   * Authorises requests. It is called for each request, with the context passed to `fetch` or
   * `node`.
   *
   * - `'none'`: the dashboard responds with 403.
   * - `'view'`: read-only access.
   * - `'operate'`: may also retry, cancel, pause and so on.
   * - `{ level, by }`: the same with a name, which is recorded with each change.
   * - a `Response`: sent unchanged, for example a redirect to a login page.
   *
   * Any other result, or a thrown error, counts as `'none'` and is logged.
   *
   * @example
   * ```ts
   * import { dashboard } from 'millrace/dashboard'
   *
   * dashboard<{ user?: { name: string; isAdmin: boolean } }>(mill, {
   *   access(request, { user }) {
   *     if (user) return { level: user.isAdmin ? 'operate' : 'view', by: user.name }
   *     const { pathname, search } = new URL(request.url)
   *     const location = `/login?next=${encodeURIComponent(pathname + search)}`
   *     return new Response(null, { status: 302, headers: { location } })
   *   },
   * })
   * ```
   */
  access: AccessCheck<Context>
  /**
   * Shown in the header and in the browser's tab, for example `'shop, production'`. Default: none.
   */
  title?: string | undefined
  /**
   * Lets users with `operate` access delete jobs and remove schedules, which cannot be undone.
   * Default: `false`.
   */
  allowDelete?: boolean | undefined
  /** Shows what jobs emit to those who see `payloads`. `redact` gets it as a `result`. Default: `false`. */
  showOutput?: boolean | undefined
  /**
   * The kinds of your application. A job that an operator enqueues is then validated and gets all
   * options of its kind. Jobs of other kinds get the options that workers have published.
   * Default: none.
   */
  kinds?: readonly JobKind[] | undefined
  /**
   * Who sees inputs, results, carries, attachments, notes, keys, groups, lock names and the messages of errors:
   * users with `'view'` access, only users with `'operate'` access, or no one (`'never'`).
   * Default: `'operate'`.
   */
  payloads?: 'view' | 'operate' | 'never' | undefined
  /**
   * Redacts values before they leave the server. Default: `hideSecrets`. Your function receives the
   * parsed document, or the text of an error, note, key, group or lock name, and returns what the viewer sees.
   */
  redact?: Redact | undefined
  /**
   * How long a due job may wait before the overview reports it, per queue name. Default: 5 minutes.
   */
  targets?: Readonly<Record<string, DurationInput>> | undefined
  /**
   * URL templates for links from a job to other tools. `{traceId}`, `{id}` and `{worker}` are
   * replaced, as in `'https://grafana.example/explore?traceId={traceId}'`. Default: none.
   */
  links?: { readonly trace?: string | undefined; readonly logs?: string | undefined } | undefined
}

/** Options for the dashboard of a fleet. They apply to every member. */
export interface FleetDashboardOptions<Context> extends Omit<DashboardOptions<Context>, 'access'> {
  /**
   * Authorises requests, like `DashboardOptions.access`, for one member. The name comes from the
   * URL, so it may be any string.
   *
   * For the list of members it is first called with `undefined`, where it can return a `Response`
   * that asks for a login. It is then called for each member, and the list has only those that get
   * `'view'` or `'operate'`.
   */
  access: (
    request: Request,
    context: Context,
    member: string | undefined,
  ) => Access | Promise<Access>
}

/** The validated options, with the defaults filled in. */
export interface DashboardSettings<Context> {
  readonly access: FleetDashboardOptions<Context>['access']
  readonly title: string
  readonly allowDelete: boolean
  readonly showOutput: boolean
  readonly kinds: ReadonlyMap<string, JobKind>
  readonly payloads: 'view' | 'operate' | 'never'
  readonly redact: Redact
  readonly targets: Readonly<Record<string, DurationInput>>
  readonly links: { readonly trace: string | null; readonly logs: string | null }
}

/** Throws `InvalidOptionError`. */
export function dashboardSettings<Context>(
  options: FleetDashboardOptions<Context>,
): DashboardSettings<Context> {
  checkFields('dashboard()', options, OPTIONS)
  const { access, title = '', payloads = 'operate', redact = hideSecrets, targets = {} } = options
  if (typeof access !== 'function') throw new InvalidOptionError('access', access, NO_ACCESS)
  if (typeof title !== 'string') throw new InvalidOptionError('title', title, 'expected a string.')
  if (!PAYLOADS.includes(payloads)) {
    throw new InvalidOptionError('payloads', payloads, `expected one of ${PAYLOADS.join(', ')}.`)
  }
  if (typeof redact !== 'function') {
    throw new InvalidOptionError('redact', redact, 'expected a function: (value, about) => value.')
  }
  checkFields('targets', targets, undefined)
  for (const [queue, target] of Object.entries(targets)) checkDuration(`targets.${queue}`, target)
  const { allowDelete = false, showOutput = false } = options
  checkBoolean('showOutput', showOutput, 'expected true or false.')
  checkBoolean('allowDelete', allowDelete, 'expected true or false.')
  const kinds = kindsByName(options.kinds ?? [])
  const links = linksOf(options.links ?? {})
  return { access, title, allowDelete, showOutput, kinds, payloads, redact, targets, links }
}

const OPTIONS = [
  'access',
  'title',
  'payloads',
  'redact',
  'targets',
  'links',
  'allowDelete',
  'kinds',
  'showOutput',
]
const PAYLOADS = ['view', 'operate', 'never']
const NO_ACCESS = `specify who may open the dashboard. For example:

  dashboard(mill, {
    access: (request, context) => (context.user?.isAdmin ? 'operate' : 'none'),
  })
`

function kindsByName(kinds: readonly JobKind[]): ReadonlyMap<string, JobKind> {
  if (!Array.isArray(kinds) || kinds.some((kind) => typeof kind?.is !== 'function')) {
    throw new InvalidOptionError('kinds', kinds, 'expected an array of what defineJob() returned.')
  }
  return new Map(kinds.map((kind: JobKind) => [kind.name, kind]))
}

function linksOf(
  links: NonNullable<DashboardOptions<unknown>['links']>,
): DashboardSettings<unknown>['links'] {
  checkFields('links', links, ['trace', 'logs'])
  return { trace: linkOf('links.trace', links.trace), logs: linkOf('links.logs', links.logs) }
}

function linkOf(option: string, link: string | undefined): string | null {
  if (link === undefined) return null
  // Anything else, such as `javascript:`, would run in the page.
  if (typeof link === 'string' && /^(?:https?:\/)?\//.test(link)) return link
  throw new InvalidOptionError(
    option,
    link,
    'expected a URL that starts with https://, http:// or /.',
  )
}

function checkFields(where: string, input: unknown, known: readonly string[] | undefined): void {
  if (
    typeof input !== 'object' ||
    input === null ||
    Array.isArray(input) ||
    isDateOrTemporal(input)
  ) {
    throw new InvalidOptionError(where, input, 'expected an object.')
  }
  for (const [name, value] of Object.entries(input)) {
    if (known === undefined || known.includes(name)) continue
    throw new InvalidOptionError(
      name,
      value,
      `${where} has no such option. It has: ${known.join(', ')}.`,
    )
  }
}
