import { mayHavePassword, withoutPassword } from '../../core/passwords.ts'

/**
 * Hides the passwords of a command line in a message. A URL in the wrong position is quoted by many errors: as an
 * unknown option, a job id or a missing file.
 */
export function hidePasswords(message: string, argv: readonly string[]): string {
  let shown = message
  for (const arg of argv.filter(mayHavePassword)) {
    // Only the part with the passwords, because an error may quote the argument without its flag, or as a path.
    const hidden = withoutPassword(arg)
    const from = Math.max(0, hidden.indexOf('***') - 1)
    const tailLength = Math.max(0, hidden.length - hidden.lastIndexOf('***') - 4)
    const secret = arg.slice(from, arg.length - tailLength)
    for (const form of [secret, JSON.stringify(secret).slice(1, -1)])
      shown = shown.replaceAll(form, () => hidden.slice(from, hidden.length - tailLength))
  }
  return shown
}
