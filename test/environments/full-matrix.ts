/**
 * `npm test` covers the environments that differ most. `npm run matrix` sets
 * MILLRACE_ENVIRONMENTS=all and adds these cases.
 */
export function onlyInFullMatrix<T>(cases: readonly T[]): readonly T[] {
  return process.env['MILLRACE_ENVIRONMENTS'] === 'all' ? cases : []
}
