/**
 * As a key of a `JobFilter`, it makes `waiting` select the jobs that `jobs.stats()` counts under each name. The
 * dashboard links its numbers to such lists. A registered symbol, because the client may come from another copy of the package.
 */
export const AS_COUNTED: unique symbol = Symbol.for('millrace.filter.as-counted')
