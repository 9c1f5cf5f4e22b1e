/** The default of `maxPayload`, in bytes of UTF-8. */
export const DEFAULT_MAX_PAYLOAD: number = 256 * 1024

/** The longest payload of a notification in PostgreSQL, in bytes of UTF-8. */
export const MAX_NOTIFY_PAYLOAD_BYTES = 7_999
