import type { Reason } from './reason.ts'

export const SCHEDULES_AND_RETENTION: readonly Reason[] = []
