// Parts of statements that read a row `c` of the function `queue_capacity`.

const NO_LIMIT = 1_000_000
// A bucket that should hold exactly one token may hold a little less, by rounding.
export const TOKEN_TOLERANCE = '1e-9'

export const freeSlots = (c: string): string =>
  `greatest(0, coalesce(${c}.concurrency - ${c}.running, ${NO_LIMIT}))`

/** How many jobs of cost 1 may start at once, or within some milliseconds. */
export const startable = (c: string, withinMs = 0): string => {
  const tokens =
    withinMs === 0 ? `${c}.tokens` : `${c}.tokens + coalesce(${c}.tokens_per_ms, 0) * ${withinMs}`
  const isHeld =
    withinMs === 0
      ? `${c}.held_until is not null`
      : `${c}.held_until > $now::text::timestamptz + interval '${withinMs} ms'`
  return `case
      when ${isHeld} then 0
      else greatest(0, least(${freeSlots(c)}, floor(${tokens} + ${TOKEN_TOLERANCE})))::int
    end`
}

/** Milliseconds until the bucket has a token. Null without a rate. Rounding never makes it 0 while no job may start. */
export const untilToken = (c: string, tokens = `${c}.tokens`): string =>
  `ceil((1 - ${TOKEN_TOLERANCE} / 2 - ${tokens}) / ${c}.tokens_per_ms)`

/** Milliseconds until neither the rate nor a hold keeps a job from starting. */
export const untilStart = (c: string, tokens?: string, now = '$now::text::timestamptz'): string =>
  `greatest(0, ${untilToken(c, tokens)}, ceil(date_part('epoch', ${c}.held_until - ${now}) * 1000))`
