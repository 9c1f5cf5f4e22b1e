import type { IncomingMessage, ServerResponse } from 'node:http'
import { MAX_BODY_BYTES } from './body.ts'

/**
 * A `node:http` request. Express adds `originalUrl`, since it strips the mount path from `url`, and a body
 * parser adds `body`.
 */
export type NodeRequest = IncomingMessage & {
  readonly originalUrl?: string | undefined
  readonly body?: unknown
}

/** Options for one call of `Dashboard.node`. */
export interface NodeOptions<Context> {
  /** The request body, if a parser has already read it. Default: `request.body`. */
  readonly body?: unknown
  /**
   * The context that is passed to `access`. Default: the request, to which Express authentication
   * middleware adds `user`.
   */
  readonly context?: Context | undefined
}

/** Converts a `node:http` request to a Fetch API request, with at most 1 MB of its body. */
export async function toWebRequest(request: NodeRequest, parsed: unknown): Promise<Request> {
  const { method = 'GET', headers: nodeHeaders } = request
  const headers = new Headers()
  for (const [name, value] of Object.entries(nodeHeaders)) {
    // HTTP/2 has its method and path among the headers.
    if (name.startsWith(':')) continue
    for (const each of [value ?? []].flat()) headers.append(name, each)
  }
  const hasBody = method !== 'GET' && method !== 'HEAD'
  const body = hasBody ? await readBody(request, parsed) : null
  return new Request(urlOf(request), { method, headers, body })
}

/** Writes a response to `node:http`. */
export async function writeResponse(
  webResponse: Response,
  response: ServerResponse,
): Promise<void> {
  response.statusCode = webResponse.status
  for (const [name, value] of webResponse.headers) response.appendHeader(name, value)
  const isHead = response.req.method === 'HEAD'
  response.end(isHead ? undefined : new Uint8Array(await webResponse.arrayBuffer()))
}

function hostOf(headers: NodeRequest['headers']): string {
  return String(headers.host ?? headers[':authority'] ?? 'localhost')
}

function urlOf({ headers, originalUrl, url = '/', socket }: NodeRequest): string {
  const scheme = 'encrypted' in socket ? 'https' : 'http'
  const path = originalUrl ?? url
  const href = `${scheme}://${hostOf(headers)}${path}`
  // A proxy may send an absolute URL as the path, and a broken client may send anything as the host.
  if (path.startsWith('/') && URL.canParse(href)) return href
  return URL.canParse(path) ? path : `${scheme}://localhost/`
}

async function readBody(request: NodeRequest, parsed: unknown): Promise<string | Uint8Array> {
  // Some parsers set an empty body for types that they do not read.
  if (request.readableDidRead && parsed !== undefined) return textOf(parsed)
  const chunks: Uint8Array[] = []
  let bytes = 0
  // The connection must stay open for the response.
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    const part = Buffer.from(chunk)
    chunks.push(part)
    bytes += part.length
    // One byte more than allowed is enough to reject it.
    if (bytes > MAX_BODY_BYTES) break
  }
  return Buffer.concat(chunks)
}

function textOf(parsed: unknown): string | Uint8Array {
  if (typeof parsed === 'string' || parsed instanceof Uint8Array) return parsed
  return JSON.stringify(parsed) ?? ''
}
