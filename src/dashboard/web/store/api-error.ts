/** Why a request failed. The first two have their own views; the others are shown with their message, and only `failed` is retried. */
export type ApiErrorKind = 'signed-out' | 'no-access' | 'rejected' | 'failed'

export class ApiError extends Error {
  override readonly name = 'ApiError'
  readonly kind: ApiErrorKind
  readonly code: string
  /** Of a conflict: the state that a repeated request would have to name. */
  readonly current?: object | undefined

  constructor(kind: ApiErrorKind, code: string, message: string) {
    super(message)
    this.kind = kind
    this.code = code
  }
}

export interface ApiResult<T> {
  /** Null if the caller's cached data is still current (304). */
  readonly data: T | null
  readonly etag: string | null
  /** The server's timestamp of the data. */
  readonly at: number
  /** When the oldest part of the data was read, if the server has cached it. */
  readonly readAt?: number | undefined
}
