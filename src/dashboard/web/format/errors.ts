import type { JobErrorResponse } from '../../api-types/jobs.ts'

/** `status 503`, `code ECONNRESET` */
export function errorFields({ status, code }: JobErrorResponse): readonly string[] {
  return [
    ...(status === undefined ? [] : [`status ${status}`]),
    ...(code === undefined ? [] : [`code ${code}`]),
  ]
}

/** `HttpError: no reply (status 503)` */
export function errorLine(error: JobErrorResponse): string {
  const fields = errorFields(error).join(', ')
  return `${error.name}: ${error.message}${fields === '' ? '' : ` (${fields})`}`
}

/** The start and the end of a long message: libraries put the reason in either place. */
export function shortMessage(message: string): string {
  const lines = message.split('\n').filter((line) => line.trim() !== '')
  const text = (lines.length > 5 ? [...lines.slice(0, 2), '…', ...lines.slice(-2)] : lines).join(
    '\n',
  )
  return text.length > 500 ? `${text.slice(0, 200)} … ${text.slice(-300)}` : text
}
