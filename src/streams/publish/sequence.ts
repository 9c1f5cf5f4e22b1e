import type { Clock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { createInboxPosition } from './inbox-position.ts'
import { lookBeforeMark, sequenceEvents, waitingStreams } from './sequence-statements.ts'

/**
 * Gives events their offsets. That happens after the commit: each reader first calls
 * `sequence_events`, which moves up to 10 000 events out of the inbox and numbers them. If another
 * session is doing that for the stream, the call returns at once.
 *
 * So offsets have no gaps, and no reader misses an event, in whatever order transactions commit. No
 * publisher and no reader is made to wait. See docs/adr/0011.
 */
export interface Sequencers {
  of(stream: string): Sequencer
  /**
   * Gives offsets in all streams that have events in the inbox, until `isStopped`. For streams that
   * are not read.
   */
  all(isStopped?: () => boolean): Promise<void>
}

export interface Sequencer {
  /**
   * Runs one pass that begins after the call. Calls that arrive during a pass share the next one.
   */
  pass(): Promise<Passed>
  /**
   * Runs passes until all events that were committed before the call have offsets. If another
   * session is stuck, it gives up after a second.
   */
  catchUp(): Promise<void>
  /**
   * Looks for events that were committed late, before the place where passes begin. The next pass
   * moves them. If such scans take long, it may be put off, unless `isForced`.
   */
  look(isForced: boolean): Promise<Look>
}

export type Look = 'found' | 'nothing' | 'put off'

export interface Passed {
  /** How many events have left the inbox. */
  readonly moved: number
  /** Another session was giving offsets, so this pass did nothing. */
  readonly isSkipped: boolean
  /** There are more events than one pass moves. */
  readonly isFull: boolean
  /** The largest offset. */
  readonly head: number
}

export interface SequencersOptions {
  readonly clock: Clock
  readonly lane: () => Lane
  /** For looks. They may take long, and must not delay a pass. */
  readonly lookLane: () => Lane
  readonly isAnnounced: boolean
}

// How many events a pass moves at most. Fewer if they are so large that a pass takes longer than
// `LONG_PASS` milliseconds, because the stream's other readers wait for it.
const MOST = 10_000
// For the first pass, when the size of the events is not known yet.
const FIRST = 1_000
const FEWEST = 100
const LONG_PASS = 1_000
// The pause between two looks is at least this many times as long as a look.
const LOOK_APART = 20
const LOOKS_KEPT = 3
// In milliseconds. Normally a pass scans the whole inbox. Then an event that was committed before
// another one was published also gets the smaller offset, however long its transaction was open. If
// dead index entries make a scan longer than this, passes begin later in the inbox.
const LONG_WALK = 10
const SKIP_PAUSE = 20
const MOST_TRIES = 50

export function createSequencers(options: SequencersOptions): Sequencers {
  const known = new Map<string, Sequencer>()

  function of(stream: string): Sequencer {
    let found = known.get(stream)
    if (found === undefined) known.set(stream, (found = createSequencer(stream, options)))
    return found
  }

  return {
    of,
    async all(isStopped = () => false) {
      for (const { stream } of await options.lookLane().run(waitingStreams, {})) {
        if (!isStopped()) await drain(of(stream), isStopped)
      }
    },
  }
}

// If another session is giving offsets in the stream, this one leaves it to that session.
async function drain(each: Sequencer, isStopped: () => boolean): Promise<void> {
  await each.look(true)
  let passed = await each.pass()
  while (passed.isFull && !isStopped()) passed = await each.pass()
}

function createSequencer(stream: string, options: SequencersOptions): Sequencer {
  const { clock, lane, lookLane, isAnnounced } = options
  const position = createInboxPosition()
  let current: Promise<Passed> | undefined
  let next: Promise<Passed> | undefined
  let most = FIRST
  let looking: Promise<Look> | undefined
  let nextLook: Promise<Look> | undefined
  let isNextForced = false
  let lookedAt = Number.NEGATIVE_INFINITY
  /** How long the server worked for each of the last looks, in milliseconds. */
  let looks: readonly number[] = []

  async function passOnce(): Promise<Passed> {
    const from = lookTakes() > LONG_WALK ? position.at : 0
    const given = { stream, mark: from, most, is_announced: isAnnounced }
    const began = clock.elapsed()
    const [row] = await lane()
      .run(sequenceEvents, given)
      .catch((error: unknown) => {
        moveFewer()
        throw error
      })
    const { moved = 0, skipped: isSkipped = false, head = 0, head_place: headPlace = 0 } = row ?? {}
    const isFull = moved >= given.most
    if (costOf(row, began) > LONG_PASS) moveFewer()
    else most = Math.min(MOST, most * 2)
    if (!isSkipped) position.passed({ from, headPlace, isFull, now: clock.elapsed() })
    // The pass leaves dead index entries, which make the next scan longer. A look measures that.
    if (isFull) look(false).catch(() => undefined)
    return { moved, isSkipped, isFull, head }
  }

  async function lookOnce(): Promise<Look> {
    const began = clock.elapsed()
    const [look] = await lookLane().run(lookBeforeMark, { stream, mark: position.at })
    lookedAt = clock.elapsed()
    looks = [costOf(look, began), ...looks].slice(0, LOOKS_KEPT)
    const place = look?.place ?? null
    if (place === null) return 'nothing'
    position.lower(place)
    return 'found'
  }

  /**
   * How long the server worked. Excludes the wait for a connection. Limited by our own clock, in
   * case the server's clock was changed.
   */
  function costOf(row: { readonly worked: number } | undefined, began: number): number {
    return Math.min(clock.elapsed() - began, row?.worked ?? 0)
  }

  // The shortest of several, because a busy server may delay one of them.
  function lookTakes(): number {
    return looks.length < LOOKS_KEPT ? 0 : Math.min(...looks)
  }

  function beginLook(isForced: boolean): Promise<Look> {
    const isTooSoon = clock.elapsed() - lookedAt < lookTakes() * LOOK_APART
    if (isTooSoon && !isForced) return Promise.resolve('put off')
    looking = lookOnce().finally(() => {
      looking = undefined
    })
    return looking
  }

  async function lookAfter(current: Promise<Look> | undefined): Promise<Look> {
    const before = await current?.catch(() => undefined)
    const isForced = isNextForced
    nextLook = undefined
    isNextForced = false
    const now = await beginLook(isForced)
    return before === 'found' ? before : now
  }

  function moveFewer(): void {
    most = Math.max(FEWEST, Math.floor(most / 4))
  }

  function begin(): Promise<Passed> {
    const pass = passOnce().finally(() => {
      if (current === pass) current = undefined
    })
    current = pass
    return pass
  }

  function pass(): Promise<Passed> {
    if (current === undefined) return begin()
    next ??= current
      .catch(() => undefined)
      .then(() => {
        next = undefined
        return begin()
      })
    return next
  }

  function look(isForced: boolean): Promise<Look> {
    if (position.at === 0) return Promise.resolve('nothing')
    if (looking === undefined && nextLook === undefined) return beginLook(isForced)
    // Only one look runs at a time. It may have begun before the commit that this caller wants to
    // see, so all who call meanwhile share the next one.
    isNextForced ||= isForced
    nextLook ??= lookAfter(looking)
    return nextLook
  }

  return {
    pass,
    async catchUp() {
      let head = 0
      for (let tries = 0; tries < MOST_TRIES; tries += 1) {
        const passed = await pass()
        if (!passed.isSkipped && !passed.isFull) return
        // The other session makes progress, so keep waiting.
        if (passed.isFull || passed.head > head) tries = 0
        head = passed.head
        if (passed.isSkipped) await wait(clock, SKIP_PAUSE)
      }
    },
    look,
  }
}
