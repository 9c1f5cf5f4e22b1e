import type { Reason } from './reason.ts'

export const LOCKS_AND_LEASES: readonly Reason[] = []
