import { HttpError } from './http-error.ts'

export const MAX_BODY_BYTES: number = 1_000_000

/** Reads the body of a request. Throws if it is larger than 1 MB, without reading the rest. */
export async function readBody(request: Request): Promise<string> {
  if (request.bodyUsed) {
    throw new HttpError(
      400,
      'NOT_JSON',
      'The body was read before the dashboard received the request. In access(), read request.clone().',
    )
  }
  if (request.body === null) return ''
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of request.body) {
    chunks.push(chunk)
    bytes += chunk.byteLength
    if (bytes > MAX_BODY_BYTES) throw tooLarge()
  }
  return Buffer.concat(chunks).toString('utf8')
}

export function tooLarge(): HttpError {
  return new HttpError(413, 'PAYLOAD_TOO_LARGE', `The body is larger than ${MAX_BODY_BYTES} bytes.`)
}
