import JSON5 from 'json5'
import { duration } from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'

/** A line of graphile-worker's crontab. */
export interface CronItem {
  readonly id: string
  readonly task: string
  readonly cron: string
  /** JSON text. */
  readonly payload: string
  /** How far back missed times get a job. */
  readonly fillMs: number
  readonly maxAttempts: number
  readonly priority: number
  readonly queue: string | undefined
  readonly jobKey: string | undefined
}

/** Throws `InvalidOptionError`, which names the line. */
export function parseCrontab(text: string): readonly CronItem[] {
  const items = new Map<string, CronItem>()
  for (const [index, rawLine] of text.split(/\r\n?|\n/).entries()) {
    const line = rawLine.trim()
    if (line === '' || line.startsWith('#')) continue
    const fail = (why: string): never => {
      throw new InvalidOptionError('--crontab', line, `line ${index + 1}: ${why}`)
    }
    const item = parseItem(line, fail)
    if (items.has(item.id)) fail(`an earlier line has the id "${item.id}". Add ?id=… to one.`)
    items.set(item.id, item)
  }
  return [...items.values()]
}

type Fail = (why: string) => never

const LINE = /^((?:[\d*/,-]+\s+){5})([a-z_][\w:/-]*)(?:\s+\?(\S+))?(?:\s+(\{.*))?$/i

function parseItem(line: string, fail: Fail): CronItem {
  const [, times = '', task = '', query = '', payload = '{}'] =
    LINE.exec(line) ??
    fail('write five fields of numbers and a task, like: 0 4 * * * report ?max=3 {of:"orders"}')
  const options = parseOptions(query, fail)
  const periods = options.get('fill')?.match(/\d+\D/g) ?? []
  return {
    id: options.get('id') ?? task,
    task,
    cron: cronOf(times.trim().split(/\s+/)),
    payload: parsePayload(payload, fail),
    fillMs: periods.reduce((sum: number, period) => sum + duration(period), 0),
    maxAttempts: Number(options.get('max') ?? 25),
    priority: Number(options.get('priority') ?? 0),
    queue: options.get('queue'),
    jobKey: options.get('jobKey') || undefined,
  }
}

const OPTIONS: ReadonlyMap<string, readonly [form: RegExp, example: string]> = new Map([
  ['id', [/^[\w:/-]+$/, 'nightly']],
  ['fill', [/^(?:\d+[smhdw])+$/, '1d12h']],
  ['max', [/^\d+$/, '3']],
  ['priority', [/^-?\d+$/, '-1']],
  ['queue', [/./, 'reports']],
  ['jobKey', [/^/, 'report']],
  ['jobKeyMode', [/^(?:replace|preserve_run_at)$/, 'replace']],
])

function parseOptions(query: string, fail: Fail): ReadonlyMap<string, string> {
  const options = new Map<string, string>()
  for (const [name, value] of new URLSearchParams(query)) {
    const [pattern, example] =
      OPTIONS.get(name) ??
      fail(`there is no option "${name}". The options are: ${[...OPTIONS.keys()].join(', ')}.`)
    if (!pattern.test(value)) fail(`${name} cannot be "${value}". Write it like ${name}=${example}`)
    if (options.has(name)) fail(`${name} appears twice. Remove one.`)
    options.set(name, value)
  }
  return options
}

function parsePayload(text: string, fail: Fail): string {
  try {
    return JSON.stringify(JSON5.parse(text))
  } catch (error) {
    return fail(`the payload cannot be read (${String(error)}). Write it like {of:"orders"}`)
  }
}

// If both day and weekday are set, one of them must match. For graphile-worker a field that allows
// every value, such as `1-31`, is not set; for Millrace only `*` is not.
function cronOf([minute, hour, day = '', month, weekday = '']: readonly string[]): string {
  const days = valuesOf(day, 1, 31)
  const weekdays = new Set(valuesOf(weekday, 0, 7).map((each) => each % 7))
  return [
    minute,
    hour,
    days.length === 31 ? '*' : day,
    month,
    weekdays.size === 7 ? '*' : weekday,
  ].join(' ')
}

function valuesOf(field: string, min: number, max: number): readonly number[] {
  const all = Array.from({ length: max - min + 1 }, (_, index) => min + index)
  return all.filter((value) =>
    field.split(',').some((part) => {
      if (part.startsWith('*')) return (value - min) % Number(part.slice(2) || 1) === 0
      const [from, to = from] = part.split('-')
      return value >= Number(from) && value <= Number(to)
    }),
  )
}
