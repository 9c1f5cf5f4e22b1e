/**
 * Lets the outbox read the options that are stored with the job of a run. They are not in the type
 * `Run`, since handlers do not need to know how options are stored.
 */
// In the global registry of symbols, because an application may have several copies
// of this package.
export const stamped: unique symbol = Symbol.for('millrace.stamped')

/** A run with its stored options. */
export interface Stamped {
  /** JSON. Null: all options have their defaults. */
  readonly [stamped]: string | null
}

/** The stored options of the job, as JSON. Null: all have their defaults. */
export function stampedOn(run: object): string | null {
  return isStamped(run) ? run[stamped] : null
}

function isStamped(run: object): run is Stamped {
  return stamped in run
}
