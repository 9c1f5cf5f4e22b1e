import type { PolledResponse, Redacted, Time } from './values.ts'

/** `GET api/locks` */
export interface LocksResponse extends PolledResponse {
  readonly locks: readonly LockResponse[]
}

/** `POST api/locks/release` */
export interface ReleaseResponse {
  /** False if it was not held. */
  readonly released: boolean
}

export interface LockResponse {
  /** Null if it is hidden: it counts as a payload. */
  readonly name: Redacted | null
  readonly owner: string
  readonly token: number
  readonly acquiredAt: Time
  readonly expiresAt: Time
  readonly waiting: number
}
