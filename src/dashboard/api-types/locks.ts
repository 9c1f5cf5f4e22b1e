import type { PolledResponse, Time } from './values.ts'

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
  readonly name: string
  readonly owner: string
  readonly token: number
  readonly acquiredAt: Time
  readonly expiresAt: Time
  readonly waiting: number
}
