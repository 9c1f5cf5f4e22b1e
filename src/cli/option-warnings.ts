import type { Command } from 'commander'

/** Also with `--json`, like the warnings of a client. */
function printWarning(message: string): void {
  process.stderr.write(`millrace warn: ${message}\n`)
}

/** Warns if the command line has this option. `when` ends the sentence: `with --all`. */
export function warnIfGiven(command: Command, option: string, when: string): void {
  if (command.getOptionValueSourceWithGlobals(option) !== 'cli') return
  printWarning(`--${option} has no effect ${when}.`)
}

/** Lets the options of a command that take one value warn if they are repeated, since other options add up. */
export function warnOfRepeats(command: Command): Command {
  for (const option of command.options) {
    let count = 0
    command.on(`option:${option.name()}`, () => {
      count += 1
      if (count !== 2 || typeof command.getOptionValue(option.attributeName()) !== 'string') return
      printWarning(`--${option.name()} takes one value here, so only the last one counts.`)
    })
  }
  return command
}
