import { contenderIn, SYSTEMS } from './contenders.ts'
import type { Contender, Mode, System } from './contenders.ts'
import type { CompareOptions, Part } from './options.ts'

/** Takes minutes, so it runs only once. */
export function isLong(part: Part): boolean {
  return LONG_PARTS.has(part)
}

export function isShort(part: Part): boolean {
  return !isLong(part)
}

/** The contenders of this part, each in its best configuration for it. */
export function contendersOf(part: Part, options: CompareOptions): readonly Contender[] {
  const systems = options.systems.filter((system) => takesPart(system, part))
  const inModes = MODES[part].flatMap((mode) =>
    systems
      .map((system) => contenderIn(system, mode))
      .filter((contender) => contender.mode === mode || !STRICT_PARTS.has(part)),
  )
  const extra = EXTRA_CONTENDERS[part] ?? []
  const all = [...inModes, ...extra.filter(({ system }) => systems.includes(system))]
  const { before: checkout } = options
  return all.flatMap((each) =>
    each.system === 'millrace' && checkout !== undefined ? [each, { ...each, checkout }] : [each],
  )
}

function takesPart(system: System, part: Part): boolean {
  if (MILLRACE_ONLY.has(part)) return system === 'millrace'
  if (system === 'bare-loop' && ['realistic', 'keyed', 'start'].includes(part)) return false
  return SYSTEMS[system].store === 'postgres' || !POSTGRES_ONLY.has(part)
}

const MILLRACE_ONLY: ReadonlySet<Part> = new Set(['lock', 'tests'])

const LONG_PARTS: ReadonlySet<Part> = new Set(['steady', 'backlog', 'snapshot', 'idle'])

const MODES: Readonly<Record<Part, readonly Mode[]>> = {
  enqueue: ['best'],
  drain: ['best'],
  realistic: ['best'],
  keyed: ['best'],
  start: ['best'],
  lock: ['best'],
  tests: ['best'],
  lean: ['lean'],
  defaults: ['defaults', 'concurrent'],
  latency: ['prompt'],
  steady: ['steady'],
  backlog: ['best'],
  snapshot: ['steady'],
  idle: ['defaults'],
}

// With a separate producer a worker cannot start jobs directly. The other configurations are those for a
// backlog and as installed, because few users configure a queue for single jobs.
const EXTRA_CONTENDERS: Readonly<Partial<Record<Part, readonly Contender[]>>> = {
  latency: [
    { system: 'millrace', mode: 'apart' },
    { system: 'graphile-worker', mode: 'best' },
    { system: 'graphile-worker', mode: 'defaults' },
  ],
}

// A system without this mode is left out, because its `best` would measure something else.
const STRICT_PARTS: ReadonlySet<Part> = new Set(['lean', 'defaults'])

/** Without Redis, which has no snapshots to hold and no statements to count. */
const POSTGRES_ONLY: ReadonlySet<Part> = new Set(['snapshot', 'idle'])
