import * as lockAdmin from '../../../src/locks/lock-admin-statements.ts'
import * as locks from '../../../src/locks/lock-statements.ts'
import { TAKEN } from '../plans/column-shapes.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

const HELD_LOCK = { name: 'text', holder: 'text', expires_at: 'float8' } as const

/** The columns of the statements of locks. */
export const lockColumns: readonly Described[] = [
  columnsOf(locks.takeLock, TAKEN),
  columnsOf(locks.leaveLock, { holder: 'text' }),
  columnsOf(locks.renewLocks, HELD_LOCK),
  columnsOf(locks.heldLocks, HELD_LOCK),
  columnsOf(locks.releaseLocks, { name: 'text', holder: 'text' }),
  columnsOf(lockAdmin.breakLock, { name: 'text' }),
  columnsOf(lockAdmin.listLocks, {
    name: 'text',
    owner: 'text',
    token: 'float8',
    acquired_at: 'float8',
    expires_at: 'float8',
    waiting: 'int4',
  }),
  columnsOf(lockAdmin.pruneLocks, { pruned: 'int4' }),
  columnsOf(lockAdmin.pruneLockWaiters, { pruned: 'int4' }),
]
