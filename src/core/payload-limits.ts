/** The default of `maxPayload`, in bytes of UTF-8. */
export const DEFAULT_MAX_PAYLOAD: number = 256 * 1024

/** The longest payload of a notification in PostgreSQL, in bytes of UTF-8. */
export const MAX_NOTIFY_PAYLOAD_BYTES = 7_999

// In UTF-16 units. With more the server is busy for about a minute.
const MAX_JSON_LENGTH = 100_000_000

/** Returns the JSON of a result, carry or attachment. Throws `RangeError` if it is too long. */
export function checkLength(json: string): string {
  if (json.length <= MAX_JSON_LENGTH) return json
  throw new RangeError(
    `${json.length} characters are more than ${MAX_JSON_LENGTH}. Store it elsewhere`,
  )
}
