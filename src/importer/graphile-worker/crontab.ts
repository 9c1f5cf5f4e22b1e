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
  for (const [index, written] of text.split(/\r\n?|\n/).entries()) {
    const line = written.trim()
    if (line === '' || line.startsWith('#')) continue
    const refuse = (why: string): never => {
      throw new InvalidOptionError('--crontab', line, `line ${index + 1}: ${why}`)
    }
    const item = itemOf(line, refuse)
    if (items.has(item.id)) refuse(`an earlier line has the id "${item.id}". Add ?id=… to one.`)
    items.set(item.id, item)
  }
  return [...items.values()]
}

type Refuse = (why: string) => never

const LINE = /^((?:[\d*/,-]+\s+){5})([a-z_][\w:/-]*)(?:\s+\?(\S+))?(?:\s+(\{.*))?$/i

function itemOf(line: string, refuse: Refuse): CronItem {
  const [, times = '', task = '', query = '', payload = '{}'] =
    LINE.exec(line) ??
    refuse('write five fields of numbers and a task, like: 0 4 * * * report ?max=3 {of:"orders"}')
  const options = optionsOf(query, refuse)
  const periods = options.get('fill')?.match(/\d+\D/g) ?? []
  return {
    id: options.get('id') ?? task,
    task,
    cron: cronOf(times.trim().split(/\s+/)),
    payload: payloadOf(payload, refuse),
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

function optionsOf(query: string, refuse: Refuse): ReadonlyMap<string, string> {
  const options = new Map<string, string>()
  for (const [name, value] of new URLSearchParams(query)) {
    const [form, example] =
      OPTIONS.get(name) ??
      refuse(`there is no option "${name}". The options are: ${[...OPTIONS.keys()].join(', ')}.`)
    if (!form.test(value)) refuse(`${name} cannot be "${value}". Write it like ${name}=${example}`)
    if (options.has(name)) refuse(`${name} appears twice. Remove one.`)
    options.set(name, value)
  }
  return options
}

function payloadOf(text: string, refuse: Refuse): string {
  try {
    return JSON.stringify(JSON5.parse(text))
  } catch (error) {
    return refuse(`the payload cannot be read (${String(error)}). Write it like {of:"orders"}`)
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

function valuesOf(field: string, least: number, most: number): readonly number[] {
  const all = Array.from({ length: most - least + 1 }, (_, index) => least + index)
  return all.filter((value) =>
    field.split(',').some((part) => {
      if (part.startsWith('*')) return (value - least) % Number(part.slice(2) || 1) === 0
      const [from, to = from] = part.split('-')
      return value >= Number(from) && value <= Number(to)
    }),
  )
}
