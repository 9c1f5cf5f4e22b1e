/**
 * `npm test` has the places that differ most; `npm run matrix` says MILLRACE_PLACES=all and has the
 * rest of their kinds, too.
 */
export function onlyInFullMatrix<T>(cases: readonly T[]): readonly T[] {
  return process.env['MILLRACE_PLACES'] === 'all' ? cases : []
}
