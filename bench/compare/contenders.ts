import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

/**
 * A system in one of its configurations. `best`: for a backlog. `lean`: the same, without keeping
 * completed jobs. `steady`: for a constant load. `prompt`: for single jobs. `concurrent`: 24 runs
 * at once and nothing else. `apart`: for single jobs, the worker with a client of its own.
 * `defaults`: as installed. Each system's module has the details.
 */
export interface Contender {
  readonly system: System
  readonly mode: Mode
  /** For Millrace: the path of another built checkout. */
  readonly checkout?: string
}

export type System = (typeof SYSTEM_NAMES)[number]
export type Mode = 'best' | 'lean' | 'steady' | 'prompt' | 'apart' | 'concurrent' | 'defaults'

export interface SystemInfo {
  /** A file URL. */
  readonly module: string
  readonly store: 'postgres' | 'redis'
  /** Installed from bench/peers, which has its own lock file. */
  readonly isPeer: boolean
  /** The modes that differ from `best`. For any other mode it runs as `best`. */
  readonly modes: readonly Mode[]
}

const at = (path: string): string => new URL(`../${path}`, import.meta.url).href

export const SYSTEMS: Readonly<Record<System, SystemInfo>> = {
  millrace: {
    module: at('compare/millrace.mjs'),
    store: 'postgres',
    isPeer: false,
    modes: ['lean', 'prompt', 'apart', 'defaults'],
  },
  'graphile-worker': {
    module: at('peers/graphile-worker.mjs'),
    store: 'postgres',
    isPeer: true,
    modes: ['lean', 'prompt', 'concurrent', 'defaults'],
  },
  'pg-boss': {
    module: at('peers/pg-boss.mjs'),
    store: 'postgres',
    isPeer: true,
    modes: ['steady', 'prompt', 'defaults'],
  },
  bullmq: {
    module: at('peers/bullmq.mjs'),
    store: 'redis',
    isPeer: true,
    modes: ['lean', 'prompt', 'defaults'],
  },
  'bullmq-postgres': {
    module: at('peers/bullmq.mjs'),
    store: 'postgres',
    isPeer: true,
    modes: ['lean', 'prompt', 'defaults'],
  },
  'bare-loop': {
    module: at('limit/bare-loop.mjs'),
    store: 'postgres',
    isPeer: false,
    modes: [],
  },
}

export const SYSTEM_NAMES = [
  'millrace',
  'graphile-worker',
  'pg-boss',
  'bullmq',
  'bullmq-postgres',
  'bare-loop',
] as const

/** The system in this mode, or in its best where it has no such mode. */
export function contenderIn(system: System, mode: Mode): Contender {
  return { system, mode: SYSTEMS[system].modes.includes(mode) ? mode : 'best' }
}

export function contenderName({ system, mode, checkout }: Contender): string {
  return `${checkout === undefined ? system : 'before'} ${mode}`
}

/** The file URL of the build of Millrace that it runs. */
export function libraryOf({ checkout }: Contender): string {
  return checkout === undefined
    ? at('../dist/index.js')
    : pathToFileURL(resolve(checkout, 'dist/index.js')).href
}
