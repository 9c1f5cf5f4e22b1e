export type Name = readonly [schema: string, prefix: string]

/** Pairs of similar names. The prefixes leave room for the longest name of an object. */
export const UNUSUAL_NAMES: readonly Name[] = [
  ['Mixed Case "quoted"; drop table jobs; --', 'select '],
  ['mixed case "quoted"; drop table jobs; --', 'Select '],
  ['工'.repeat(21), 'überäöü 👋'],
  [`${'工'.repeat(20)}abc`, 'überäöü 👌'],
]
