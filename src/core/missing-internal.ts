/** The warning for a library that lacks something which a guarantee depends on. */
export function describeMissingInternal(library: string, internal: string, loss: string): string {
  return `Millrace cannot find ${internal} in this version of ${library}, so ${loss}. Upgrade Millrace, or use a version of ${library} that it was tested with.`
}
