import { Refusal } from './refusal.ts'

export const MOST_BYTES: number = 1_000_000

/** Reads the body of a request. Throws if it is larger than 1 MB, without reading the rest. */
export async function bodyOf(request: Request): Promise<string> {
  if (request.bodyUsed) {
    throw new Refusal(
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
    if (bytes > MOST_BYTES) throw tooLarge()
  }
  return Buffer.concat(chunks).toString('utf8')
}

export function tooLarge(): Refusal {
  return new Refusal(413, 'PAYLOAD_TOO_LARGE', `The body is larger than ${MOST_BYTES} bytes.`)
}
