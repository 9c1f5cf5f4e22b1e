import { expect, test } from 'vitest'
import { splitMix64 } from '../../src/core/backoff.ts'
import { defineJob } from '../../src/index.ts'
import type { KindPublisher } from '../../src/worker/presence/kind-publisher.ts'
import { range } from '../limits/replicas.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { startProcess } from './processes.ts'

// The model is the rule in docs/reference/kinds.md. It knows who is really alive, and nothing of reports or their timeouts.

interface Release {
  readonly timeout: number
  readonly queue: string
  readonly concurrency?: number
  readonly groupConcurrency?: number
}

interface Process {
  readonly release: Release
  readonly isOneOff: boolean
  readonly publisher: KindPublisher
}

interface State {
  readonly timeout: number | undefined
  /** By queue and member. */
  readonly limits: Readonly<Record<string, number>>
}

const RELEASES: readonly Release[] = [
  { timeout: 1_000, queue: 'api' },
  { timeout: 2_000, queue: 'api', concurrency: 5 },
  { timeout: 3_000, queue: 'api', concurrency: 2, groupConcurrency: 2 },
  { timeout: 4_000, queue: 'api', groupConcurrency: 1 },
  { timeout: 5_000, queue: 'moved', concurrency: 9 },
]
const ACTIONS = [
  'start',
  'start',
  'once',
  'stop',
  'stop',
  'kill',
  'wait',
  'wait',
  'outage',
] as const

function expectedState(live: readonly Process[], appeared: readonly Release[]): State {
  const workers = live.some(({ isOneOff }) => !isOneOff)
    ? live.filter(({ isOneOff }) => !isOneOff)
    : live
  const limits: Record<string, number> = {}
  for (const { release } of live) {
    for (const member of ['concurrency', 'groupConcurrency'] as const) {
      const [name, value] = [`${release.queue} ${member}`, release[member]]
      if (value !== undefined) limits[name] = Math.min(value, limits[name] ?? value)
    }
  }
  const last = appeared.findLast((each) => workers.some(({ release }) => release === each))
  return { timeout: last?.timeout, limits }
}

function limitsText({ limits }: State, queue: string): string {
  return `${limits[`${queue} concurrency`]} ${limits[`${queue} groupConcurrency`]}`
}

for (const seed of range(6)) {
  test(`random deploys follow the rule, with seed ${seed}`, slowUnless(seed === 0), async () => {
    await using t = await manualSetup()
    await using executor = await executorOn(t, t.clock)
    let random = BigInt(seed)
    let live: Process[] = []
    const appeared = new Set<Release>()
    const history: string[] = []
    let previous: State = { timeout: undefined, limits: {} }
    let changes = 0
    // After a kill, the remaining workers have a minute.
    let toleranceMs = 0

    function pick<T>(items: readonly T[]): T | undefined {
      random = splitMix64(random)
      return items[Number(random % BigInt(Math.max(1, items.length)))]
    }

    async function check(): Promise<void> {
      const { rows } = await t.sql.query(`select
      (select declaration #> '{settings,timeoutMs}' from kinds) as timeout,
      (select coalesce(jsonb_object_agg(queue || ' ' || key, value), '{}') from queue_limits, jsonb_each(declared)) as limits,
      (select count(*)::int from decisions) as entries`)
      const { entries, ...state } = rows[0]
      const expected = expectedState(live, [...appeared])
      const exact = live.length === 0 ? previous : expected
      for (const queue of ['api', 'moved'])
        if (limitsText(state, queue) !== limitsText(previous, queue)) changes += 1
      const broken = Object.entries(expected.limits).filter(
        ([name, max]) => !(state.limits[name] <= max),
      )
      expect({ broken, entries, state }, `after ${history.join(', ')}`).toEqual({
        broken: [],
        entries: changes,
        state: toleranceMs > 0 ? state : exact,
      })
      previous = state
    }

    async function pass(seconds: number): Promise<void> {
      for (const _ of range(seconds / 5)) {
        t.clock.advance(5_000)
        if (live.length > 0) toleranceMs -= 5_000
        for (const { publisher } of live) {
          await publisher.report()
          await check()
        }
      }
    }

    for (const _ of range(120)) {
      const [action, release, process] = [pick(ACTIONS), pick(RELEASES), pick(live)]
      if ((action === 'start' || action === 'once') && release !== undefined && live.length < 4) {
        history.push(`${action} ${release.timeout}`)
        const { concurrency, groupConcurrency, ...options } = release
        const limits = { concurrency, perGroup: { concurrency: groupConcurrency } }
        const isOneOff = action === 'once'
        const publisher = await startProcess(
          executor,
          [defineJob('call', { ...options, limits })],
          isOneOff,
        )
        live.push({ release, isOneOff, publisher })
        appeared.add(release)
        await check()
      } else if ((action === 'stop' || action === 'kill') && process !== undefined) {
        history.push(`${action} ${process.release.timeout}`)
        live = live.filter((each) => each !== process)
        if (action === 'stop') await process.publisher.close()
        else toleranceMs = 60_000
        await check()
      } else {
        history.push(action === 'outage' ? action : 'wait')
        if (action === 'outage') t.clock.advance(600_000)
        await pass(pick([5, 20, 60]) ?? 0)
      }
    }
    expect(changes).toBeGreaterThan(5)
  })
}
