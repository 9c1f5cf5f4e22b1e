export interface CurePart {
  readonly text: string
  readonly isCommand: boolean
}

// A command ends with its sentence. A name in quotes may contain full stops.
const COMMAND =
  /(npx --no-install millrace (?:'[^']*'|[ =]"[^"]*"|\\'|[^'.]|\.(?! [A-Z]))*)(?:\. )?/

/** Splits the `cure` of a finding into sentences and the commands that they name. */
export function cureParts(cure: string): readonly CurePart[] {
  return cure
    .split(COMMAND)
    .map((text, index) => ({ text, isCommand: index % 2 === 1 }))
    .filter(({ text }) => text !== '')
}
