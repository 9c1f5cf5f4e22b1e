/** Why a request failed. The first two have their own views; `failed` is shown with its message. */
export type FaultKind = 'signed-out' | 'no-access' | 'failed'

export class Fault extends Error {
  override readonly name = 'ApiError'
  readonly kind: FaultKind
  readonly code: string

  constructor(kind: FaultKind, code: string, message: string) {
    super(message)
    this.kind = kind
    this.code = code
  }
}

export interface Answered<T> {
  /** Null if the caller's cached data is still current (304). */
  readonly data: T | null
  readonly etag: string | null
  /** The server's time. */
  readonly at: number
}
