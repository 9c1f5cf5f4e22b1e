import { sum } from '../../../core/numbers.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Ledger } from './ledger.ts'

/** The groups that take turns with each other: those with due jobs of one priority, or of any. The least debt goes first. */
export interface Tier {
  /** A group that is there already keeps its turn. Without kind sets it is removed. */
  set(name: StoredQueue, kindSets: readonly number[]): void
  first(filter: GroupFilter): StoredQueue | undefined
  divide(size: ClaimSize, filter: GroupFilter): Division
}

export interface GroupFilter {
  isKindSetOpen(kindSet: number): boolean
  isOpen(name: StoredQueue): boolean
}

export interface ClaimSize {
  readonly limit: number
  /** A small claim would leave a batch half empty. */
  readonly isForBatches: boolean
}

interface Division {
  /** How many jobs each group may return, in the order of their turns. */
  readonly shares: ReadonlyMap<StoredQueue, number>
  /** Takes the cost of each claimed job. Groups that the claim found empty must have been removed. */
  record(costs: ReadonlyMap<StoredQueue, readonly number[]>): void
}

interface Member {
  readonly name: StoredQueue
  readonly kindSets: readonly number[]
  readonly tag: number
  readonly sequence: number
  /** It came without debt, and has had no turn since. */
  readonly isNew: boolean
  /** The mean cost and the number of the jobs in its last turn. */
  readonly cost: number
  readonly count: number
}

interface TierOptions {
  readonly ledger: Ledger
  readonly isByCost: boolean
  /** A group that waits for its limits is dropped, and must be set again afterwards. So many of them cost nothing. */
  readonly isWaiting: (name: StoredQueue) => boolean
}

const MIN_GROUPS = 10
const MAX_SPARE_TURNS = 200

export function createTier({ ledger, isByCost, isWaiting }: TierOptions): Tier {
  const members = new Map<StoredQueue, Member>()
  /** Sorted, and separate for each kind set, so that the groups of a kind at its cap are never read. */
  const lines = new Map<number, { readonly ofNew: Member[]; readonly ofOthers: Member[] }>()
  let sequence = 0
  let areNewFirst = true
  let lastServed = Number.POSITIVE_INFINITY
  /** How many new groups waited when their round began, and how many of their turns are left. */
  let round = { size: 1, left: 0 }
  /** For groups that turn out to be full, or that other workers have emptied. */
  let spareTurns = 0

  function linesOf({ kindSets, isNew }: Member): readonly Member[][] {
    return kindSets.map((kindSet) => {
      const both = lines.get(kindSet) ?? { ofNew: [], ofOthers: [] }
      lines.set(kindSet, both)
      return isNew ? both.ofNew : both.ofOthers
    })
  }

  function remove(name: StoredQueue): void {
    const member = members.get(name)
    if (member === undefined) return
    members.delete(name)
    for (const line of linesOf(member)) line.splice(indexIn(line, member), 1)
  }

  function put(member: Member): void {
    remove(member.name)
    members.set(member.name, member)
    for (const line of linesOf(member)) line.splice(indexIn(line, member), 0, member)
  }

  function firstIn(line: readonly Member[], max: number, filter: GroupFilter): readonly Member[] {
    const open: Member[] = []
    const waiting: StoredQueue[] = []
    for (const member of line) {
      if (open.length >= max) break
      if (isWaiting(member.name)) waiting.push(member.name)
      else if (filter.isOpen(member.name)) open.push(member)
    }
    for (const name of waiting) remove(name)
    return open
  }

  const startOf = ({ tag }: Member): number => Math.max(tag, ledger.time)

  /** Up to `max` of each line, in the order of their turns. New groups win a tie in every second claim. */
  function candidates(max: number, filter: GroupFilter): readonly Member[] {
    const found = [...lines]
      .flatMap(([kindSet, { ofNew, ofOthers }]) =>
        filter.isKindSetOpen(kindSet) ? [ofNew, ofOthers] : [],
      )
      .flatMap((line) => firstIn(line, max, filter))
    const rankOf = ({ isNew }: Member): number => (isNew === areNewFirst ? 0 : 1)
    return [...new Set(found)].toSorted(
      (a, b) => startOf(a) - startOf(b) || rankOf(a) - rankOf(b) || a.sequence - b.sequence,
    )
  }

  /**
   * Allocates the turns one by one, as if each job cost what the last ones of its group did. That may be wrong, so a group
   * gets at most twice its last number of jobs. Allocation ends when a group cannot take its turn.
   */
  function allocate(
    found: readonly Member[],
    maxGroups: number,
    size: ClaimSize,
  ): Division['shares'] {
    const shares = new Map<StoredQueue, number>()
    const line = found.map((member, index) => ({
      ...member,
      tag: startOf(member),
      sequence: index,
    }))
    for (let turn = 0; turn < size.limit + spareTurns; turn += 1) {
      const next = line.shift()
      if (next === undefined) break
      const share = shares.get(next.name) ?? 0
      const isUncertain = isByCost && !size.isForBatches && share >= 2 * next.count
      if (share === 0 ? shares.size >= maxGroups : isUncertain) break
      shares.set(next.name, share + 1)
      next.tag += next.cost
      next.sequence = found.length + turn
      line.splice(indexIn(line, next), 0, next)
    }
    return shares
  }

  const isActive = (name: StoredQueue): boolean => members.has(name) && !isWaiting(name)

  /** Returns the virtual time at which the last of the jobs started. */
  function charge(name: StoredQueue, costs: readonly number[]): number {
    const total = sum(costs)
    ledger.charge(name, total)
    const tag = ledger.tagOf(name)
    const member = members.get(name)
    const count = costs.length
    if (member !== undefined)
      put({ ...member, tag, sequence: (sequence += 1), isNew: false, cost: total / count, count })
    return tag - (costs.at(-1) ?? 0)
  }

  /**
   * Time follows the jobs that start, and passes no group that waits for its turn. An endless supply of new groups
   * would stop it, and starve those in debt. So the cost of new groups also moves it, by one job for each round of them.
   */
  function advance(found: readonly Member[], startedAt: number, shareOfNew: number): void {
    const waiting = found.filter(({ name, isNew }) => !isNew && isActive(name))
    const step = waiting.length === 0 ? 0 : shareOfNew
    const hasUnserved = found.some(
      ({ name }) => members.get(name)?.isNew === true && isActive(name),
    )
    const tags = waiting.map(({ name }) => ledger.tagOf(name))
    ledger.advanceTo(Math.min(Math.max(hasUnserved ? 0 : startedAt, ledger.time + step), ...tags))
  }

  return {
    set(name, kindSets) {
      const known = members.get(name)
      if (kindSets.length === 0) remove(name)
      else if (known === undefined) {
        const tag = ledger.tagOf(name)
        const isNew = tag === ledger.time
        put({ name, kindSets, tag, sequence: (sequence += 1), isNew, cost: 1, count: 0 })
      } else if (String(known.kindSets) !== String(kindSets)) put({ ...known, kindSets })
    },
    first: (filter) => (members.size === 0 ? undefined : candidates(1, filter)[0]?.name),
    divide(size, filter) {
      // A limit may allow far fewer jobs than there are free slots, and each probed group costs a row lock.
      const useful = size.isForBatches ? size.limit : Math.max(MIN_GROUPS, 2 * lastServed)
      const maxGroups = Math.min(size.limit, useful) + spareTurns
      const found = candidates(maxGroups + 1, filter)
      const shares = allocate(found, maxGroups, size)
      const newCount = sum([...lines.values()].map(({ ofNew }) => ofNew.length))
      round.left = Math.min(round.left, newCount)
      if (round.left <= 0) round = { size: Math.max(1, newCount), left: newCount }
      return {
        shares,
        record(costs) {
          const missed = [...shares.keys()].filter((name) => !costs.has(name) && !isActive(name))
          spareTurns = Math.min(MAX_SPARE_TURNS, 2 * missed.length)
          if (costs.size === 0) return
          lastServed = costs.size
          areNewFirst = found[0]?.isNew !== true
          const starts = [...costs].map(([name, ofJobs]) => charge(name, ofJobs))
          const ofNew = found.flatMap(({ name, isNew }) => (isNew ? (costs.get(name) ?? []) : []))
          advance(found, Math.min(...starts), sum(ofNew) / round.size)
          round.left -= ofNew.length
        },
      }
    },
  }
}

/** Where the member is, or belongs, by binary search. */
function indexIn(line: readonly Member[], member: Member): number {
  let low = 0
  for (let high = line.length; low < high;) {
    const middle = (low + high) >> 1
    const other = line[middle] ?? member
    if ((other.tag - member.tag || other.sequence - member.sequence) < 0) low = middle + 1
    else high = middle
  }
  return low
}
