import { setTimeout as pause } from 'node:timers/promises'
import { LockWaitError } from 'millrace'
import type { Lock, Mill } from 'millrace'
import type { FactLog } from '../history/log.ts'
import { between } from '../random.ts'
import type { Random } from '../random.ts'
import type { LogError } from './error-log.ts'
import { LOCKS } from './kinds.ts'

/** Takes each lock repeatedly, holds it across renewals, and logs what happens. */
export interface LockContext {
  readonly mill: Mill
  readonly emit: FactLog
  readonly random: Random
  readonly signal: AbortSignal
  readonly logError: LogError
}

const TTL_MS = 1_500
const WAIT_MS = 10_000
const MAX_HOLD_MS = 2_500

export async function runLockHolders(context: LockContext): Promise<void> {
  await Promise.all(LOCKS.map((name) => runLockHolder(context, name)))
}

async function runLockHolder(context: LockContext, name: string): Promise<void> {
  const { mill, signal, random, logError } = context
  while (!signal.aborted) {
    try {
      await holdLock(await mill.lock(name, { ttl: TTL_MS, wait: WAIT_MS, signal }), context)
    } catch (error) {
      if (!signal.aborted && !(error instanceof LockWaitError)) logError('lock', error)
    }
    await pause(between(random, 0, 500), undefined, { signal }).catch(() => undefined)
  }
}

async function holdLock(lock: Lock, { emit, random, signal }: LockContext): Promise<void> {
  const own = { lock: lock.name, token: lock.token }
  const until = lock.expiresAt.getTime()
  emit({ what: 'took', ...own, from: until - TTL_MS, until })
  lock.signal.addEventListener('abort', () => emit({ what: 'lost', ...own }), { once: true })
  const either = AbortSignal.any([signal, lock.signal])
  await pause(between(random, 0, MAX_HOLD_MS), undefined, { signal: either }).catch(() => undefined)
  emit({ what: 'extended', ...own, until: lock.expiresAt.getTime() })
  if (!lock.signal.aborted) emit({ what: 'let-go', ...own })
  await lock.release()
}
