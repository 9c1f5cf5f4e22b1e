// The last value of each field, from the weekday back to the second. Sunday is also 7.
const FIELD_ENDS = [7, 12, 31, 23, 59, 59]

const OPEN_STEP = /(?<=^\+?|,)(\d+|[a-z]{3})(?=\/)/gi

/** Writes each step that has only a start as a range to the end of its field: `5/10` is `5-59/10`. */
export function withClosedSteps(fields: readonly string[]): readonly string[] {
  return fields.map((field, index) =>
    field.replace(OPEN_STEP, (start) => `${start}-${FIELD_ENDS[fields.length - 1 - index]}`),
  )
}
