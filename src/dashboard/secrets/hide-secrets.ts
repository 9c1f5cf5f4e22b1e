import { hideInJson } from './hide-in-json.ts'
import { hideInText } from './hide-in-text.ts'

/**
 * The default `redact` option. Replaces the values of properties whose names contain `password`,
 * `passwd`, `secret`, `token`, `authorization`, `cookie`, `apikey`, `api_key`, `iban` or `card` with the
 * string `hidden`, at any depth. In strings it replaces passwords in URLs and what follows `Bearer`.
 *
 * @example
 * redact: (value, about) => (about.kind === 'import-patient' ? 'hidden' : hideSecrets(value))
 */
export function hideSecrets(value: unknown): unknown {
  if (typeof value === 'string') return hideInText(value)
  const text: string | undefined = JSON.stringify(value)
  return text === undefined ? value : JSON.parse(hideInJson(text))
}
