// These count anywhere in a name, so that `accesstoken` and `userPassword2` are secrets.
const SECRET_PART =
  /pass_?w(?:or)?d|passphrase|passcode|secret|token|authorization|cookie|credential|iban|card|jwt|session_?id|(?:api|private|access|signing|encryption|master|ssh)_?key|(?:reset|recovery|verification|activation|invite|invitation|login|oob)_?code/
// These are parts of many other words, so they count only as the last word of a name.
const SECRET_LAST_WORD = /(?:^|_)(?:(?<!boarding_)pass|pwd|pin|otp|cvv2?|cvc2?|ssn|auth)$/
const ORDINARY_WORD =
  /discard|(?:wild|score|post|flash|pla)card|card(?:inal|io|igan|board)|secretar|tokeni[sz]er/g
// As in the usage of a language model. A number named `token` may be a one-time password.
const TOKEN_COUNT = /tokens|token_(?:count|limit|usage|budget|details)/g

/** Whether the value of a property, parameter or header is hidden. */
export function isSecretName(name: string, isNumber: boolean): boolean {
  const words = name
    .replaceAll(/(?<=[a-z\d])(?=[A-Z])|[^A-Za-z\d]/g, '_')
    .toLowerCase()
    .replaceAll(ORDINARY_WORD, '')
  const rest = isNumber ? words.replaceAll(TOKEN_COUNT, '') : words
  return SECRET_PART.test(rest) || SECRET_LAST_WORD.test(rest)
}

/** What is shown in place of a secret. */
export const HIDDEN = 'hidden'
