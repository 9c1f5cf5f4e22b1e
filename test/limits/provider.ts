import { circuitBreaker } from '../../src/index.ts'
import type { CircuitBreaker, CircuitBreakerOptions, JobState } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import type { TestMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { NOON } from '../support/mill.ts'

export const UNAVAILABLE: Error = new Error('status 503')

export function isDown(error: unknown): boolean {
  return error === UNAVAILABLE || (error instanceof DOMException && error.name === 'TimeoutError')
}

export function breakerWith(options: Partial<CircuitBreakerOptions> = {}): CircuitBreaker {
  return circuitBreaker({ timeout: '10s', isDown, ...options })
}

export function unavailable(): Promise<never> {
  return Promise.reject(UNAVAILABLE)
}

/** A request that gets no response, and ends when its signal aborts. */
export function untilAborted(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) =>
    signal.addEventListener('abort', () => reject(signal.reason)),
  )
}

/** A request that ignores its signal and gets no response, while ten seconds pass. */
export function hang(mill: TestMill): Promise<never> {
  return new Promise(() => setImmediate(() => mill.advance('10s')))
}

export async function openMill(): Promise<TestMill> {
  return testMill({ now: new Date(NOON), database: await poolOfFile(), logger: false })
}

export async function countOf(mill: TestMill, state: JobState): Promise<number> {
  return (await mill.jobs.count({ state })).value
}
