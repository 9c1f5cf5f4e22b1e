/** A line of a stack trace, or several third-party frames folded into one. */
export interface StackLine {
  readonly text: string
  /** How many frames it stands for; 0 for an unchanged line. */
  readonly folded: number
}

const FRAME = /^\s*at /
// `<anonymous>` is a built-in only in place of the file. Before the file, it names an inline function.
const THIRD_PARTY = /node_modules|[( ]node:|\(<anonymous>\)|<anonymous>$|\(native/

/** Folds consecutive frames from `node_modules` and Node into one line. */
export function foldFrames(stack: string): readonly StackLine[] {
  const lines: StackLine[] = []
  let from = ''
  let folded = 0
  const flush = (): void => {
    const frames = folded === 1 ? '1 frame' : `${folded} frames`
    if (folded > 0) lines.push({ text: `    at ${frames} of ${from}`, folded })
    folded = 0
  }
  for (const text of stack.split('\n')) {
    if (FRAME.test(text) && THIRD_PARTY.test(text)) {
      const source = text.includes('node_modules') ? 'node_modules' : 'Node'
      from = folded === 0 || from === source ? source : 'node_modules and Node'
      folded += 1
    } else {
      flush()
      lines.push({ text, folded: 0 })
    }
  }
  flush()
  return lines
}
