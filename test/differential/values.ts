import { typed } from 'millrace'
import type { Schema } from 'millrace'

/** A value of a peer. Peers are installed when the tests run, so the compiler has no types for them. */
export type Untyped = ReturnType<NodeJS.Require>

/** The input of most jobs in the scenarios. */
export interface Named {
  readonly name: string
}

export const input: Schema<Named, Named> = typed<Named>()

export function named(...names: string[]): Named[] {
  return names.map((name) => ({ name }))
}

export const HOUR_MS = 3_600_000

/** Where frozen clocks start: a Monday. */
export const MONDAY: Date = new Date('2035-01-01T00:00:00Z')

export function inHours(hours: number): Date {
  return new Date(Date.now() + hours * HOUR_MS)
}

/** Rounded, so that the duration of a scenario does not matter. */
export function hoursUntil(time: Date | number): number {
  return Math.round((Number(time) - Date.now()) / HOUR_MS) || 0 // not -0
}
