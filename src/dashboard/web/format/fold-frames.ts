/** A line of a stack, or several frames of other people's code as one. */
export interface StackLine {
  readonly text: string
  /** How many frames it stands for; 0: it is a line as it was. */
  readonly folded: number
}

const FRAME = /^\s*at /
const FOREIGN = /node_modules|[( ]node:|<anonymous>|\(native/

/** Folds frames of `node_modules` and of Node into one line each time they follow one another. */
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
    if (FRAME.test(text) && FOREIGN.test(text)) {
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
