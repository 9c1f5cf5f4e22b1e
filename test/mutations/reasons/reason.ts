/** Why some conditions need no quick test. */
export interface Reason {
  readonly reason: string
  /** By the name of the statement, as `npm run test:mutations` prints them. */
  readonly conditions: Readonly<Record<string, readonly string[]>>
}
