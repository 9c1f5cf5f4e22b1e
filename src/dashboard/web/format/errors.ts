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
