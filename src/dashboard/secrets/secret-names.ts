/** Properties whose names contain one of these have their value hidden. */
const WORDS = ['password', 'passwd', 'secret', 'token', 'authorization', 'cookie', 'iban', 'card']
const KEY = 'api[-_]?key'

/** The source of a regular expression without capturing groups. */
export const SECRET_WORD: string = [...WORDS, KEY].join('|')

const secretName = new RegExp(SECRET_WORD, 'i')

export function isSecretName(name: string): boolean {
  return secretName.test(name)
}

/** What is shown in place of a secret. */
export const HIDDEN = 'hidden'
