import { atMost, BEFORE, divide, ratio } from './case.ts'
import type { Case, Lookup, Variant } from './case.ts'

const GRAPHILE = 'graphile-worker'
const IDLE = 'idle minute behind PgBouncer'
const LONE = { 'lone job': 'job', 'lone outbox message': 'message', 'lone workflow': 'workflow' }
const SHARED = {
  isParallel: true,
  figures: ['serverMb', 'roundTrips', 'bytesReceived'],
  summary: ['serverMs', 'serverMb', 'bytes'],
} as const

/** pg-boss with its default background work, and without notifications. */
export function pgBoss(pollingIntervalSeconds: number): Variant['options'] {
  return {
    isPolling: true,
    openOptions: { schedule: true },
    workOptions: { pollingIntervalSeconds },
  }
}

function betterDefault(at: Lookup): number | null {
  const one = at('1/s', 'serverMs', GRAPHILE)
  const other = at('1/s', 'serverMs', 'pg-boss')
  return one === null || other === null ? null : Math.min(one, other)
}

/** The cases of `--only low-rates`. There are two, so that neither keeps a small machine busy. */
export function lowRateCases(minutes: number): readonly Case[] {
  function variant(
    name: string,
    options: Variant['options'],
    peers: Variant['peers'] = {},
  ): Variant {
    return { name, task: 'lowRate', options: { ...options, minutes }, peers }
  }
  function jobsAt(rate: number): Variant[] {
    const options = { rate, jobMs: 20 }
    const tuned = variant(`${rate}/s, tuned`, options, { [GRAPHILE]: { hasBacklog: true } })
    return [
      variant(`${rate}/s`, options, { [GRAPHILE]: {}, 'pg-boss': pgBoss(2) }),
      { ...tuned, isPeersOnly: true },
    ]
  }
  const idle = variant(IDLE, { rate: 0, openOptions: { wake: 'poll' } }, { 'pg-boss': pgBoss(1) })
  return [
    {
      ...SHARED,
      name: 'quiet',
      title: 'One worker at 1 job/s, with lone messages or workflows, or idle behind PgBouncer',
      variants: [
        ...jobsAt(1),
        ...Object.entries(LONE).map(([name, workload]) =>
          variant(name, { workload, rate: 3, isLone: true }),
        ),
        { ...idle, route: 'pgbouncer' },
      ],
      goals: [
        {
          what: '1/s ÷ the better default of the peers: server CPU ms',
          bound: atMost(0.7),
          measure: (at) => divide(at('1/s', 'serverMs'), betterDefault(at)),
        },
        ratio(['lone outbox message', 'lone job'], 'serverMs', atMost(2.5)),
        // The goals against an earlier build are meant for 0.4.0.
        ratio(['lone workflow', BEFORE], 'serverMs', atMost(0.4)),
        ratio([IDLE, 'pg-boss'], 'serverMs', atMost(1)),
        ratio([IDLE, BEFORE], 'bytes', atMost(0.333)),
      ],
    },
    {
      ...SHARED,
      name: 'steady',
      title: 'One worker at 20 jobs/s',
      variants: jobsAt(20),
      goals: [
        {
          what: `20/s ÷ tuned ${GRAPHILE}: server CPU ms`,
          bound: atMost(1),
          measure: (at) => divide(at('20/s', 'serverMs'), at('20/s, tuned', 'serverMs', GRAPHILE)),
        },
      ],
    },
  ]
}
