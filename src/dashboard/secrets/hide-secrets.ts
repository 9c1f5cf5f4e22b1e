import { hideInJson } from './hide-in-json.ts'
import { hideInText } from '../../core/secrets/hide-in-text.ts'

/**
 * Hides secrets in a value. This is the default of the dashboard's `redact` option.
 *
 * It replaces the values of properties with names like `password`, `token` or `privateKey` with the
 * string `hidden`, at any depth. In strings it replaces such assignments, credentials in headers
 * and URLs, tokens in links, JWTs, private keys and the parameters of failed queries.
 *
 * @example
 * ```ts
 * import { dashboard, hideSecrets } from 'millrace/dashboard'
 *
 * dashboard(mill, {
 *   access: (request) => (isAdmin(request) ? 'operate' : 'none'),
 *   redact: (value, { kind }) => (kind === 'import-patient' ? 'hidden' : hideSecrets(value)),
 * })
 * ```
 */
export function hideSecrets(value: unknown): unknown {
  if (typeof value === 'string') return hideInText(value)
  const text: string | undefined = JSON.stringify(value)
  return text === undefined ? value : JSON.parse(hideInJson(text))
}
