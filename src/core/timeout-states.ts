/** Whether the server cancelled a statement, usually for `statement_timeout`, or ended its wait for a lock. */
export function isTimeout(sqlstate: string | null): boolean {
  return sqlstate === '57014' || sqlstate === '55P03'
}
