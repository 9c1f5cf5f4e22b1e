import { constants } from 'node:os'
import { describe, expect, test } from 'vitest'
import { circuitBreaker, defineHandlers, defineJob } from '../../src/index.ts'
import { isOutage } from './default-breaker.ts'
import { openMill } from './provider.ts'

const call = defineJob('call', { queue: 'provider', retry: { failures: 10 } })

const errorWith = (fields: object, message = 'failed'): Error =>
  Object.assign(new Error(message), fields)
const fetchFailed = (code: string): Error =>
  new TypeError('fetch failed', { cause: errorWith({ code }) })
const axios = (status: number, code: string): Error =>
  errorWith({ name: 'AxiosError', code, status, response: { status } })
const stripe = (code: string): Error =>
  errorWith({ type: 'StripeConnectionError', detail: errorWith({ code }) })
const aws = (httpStatusCode: number, code?: string): Error =>
  errorWith({ code, $metadata: { httpStatusCode } })
class APIConnectionError extends Error {}
class APIConnectionTimeoutError extends APIConnectionError {}
const openAi = (code: string): Error =>
  new APIConnectionError('Connection error.', { cause: fetchFailed(code) })
const smtp = (code: string, command: string, fields: object = {}): Error =>
  errorWith({ code, command, ...fields })
const grpc = (code: number, details = 'failed'): Error => errorWith({ code, details, metadata: {} })
const aiSdk = (statusCode: number): Error =>
  errorWith({ name: 'AI_RetryError', lastError: errorWith({ statusCode }) })
const inBody = (code: string, message: string): Error =>
  errorWith({ code, response: { status: 200 } }, message)

// The errors of Node 24, Bun 1.5, axios 1.23, Stripe 23, OpenAI 6 and AWS 3 have these shapes.
// breaker-clients.long.test.ts checks the others with the real libraries.
describe('isDown', () => {
  test.each([
    ['fetch, refused', fetchFailed('ECONNREFUSED')],
    ['fetch, closed', fetchFailed('UND_ERR_SOCKET')],
    ['fetch, timeout', new DOMException('timed out', 'TimeoutError')],
    ["the manual's status 503", new Error('status 503')],
    ['Bun, refused', Object.assign(new TypeError('Unable to connect'), { code: 'ECONNREFUSED' })],
    ['axios, reset', errorWith({ code: 'ECONNRESET' }, 'socket hang up')],
    ['axios, timeout', errorWith({ name: 'AxiosError', code: 'ECONNABORTED' })],
    ['axios, 502', axios(502, 'ERR_BAD_RESPONSE')],
    ['Stripe, refused', stripe('ECONNREFUSED')],
    ['Stripe, timeout', stripe('ETIMEDOUT')],
    ['Stripe, 503', errorWith({ type: 'StripeAPIError', statusCode: 503 })],
    ['Stripe, the page of a gateway', errorWith({ type: 'StripeAPIError' })],
    ['OpenAI, refused', openAi('ECONNREFUSED')],
    ['OpenAI, timeout', new APIConnectionTimeoutError('Request timed out.')],
    ['OpenAI, 529', errorWith({ status: 529 })],
    ['AWS, timeout', errorWith({ name: 'TimeoutError', code: 'ETIMEDOUT' })],
    ['AWS, cut in the body', aws(200, 'ECONNRESET')],
    ['AWS, 503', aws(503)],
    ['axios, cut in the body', inBody('ERR_BAD_RESPONSE', 'stream has been aborted')],
    ['got, cut in the body', inBody('ERR_HTTP_CONTENT_LENGTH_MISMATCH', 'mismatch')],
    ['nodemailer, refused', smtp('ESOCKET', 'CONN', { originalCode: 'ECONNREFUSED' })],
    [
      'an older nodemailer, refused',
      smtp('ESOCKET', 'CONN', { errno: -constants.errno.ECONNREFUSED }),
    ],
    ['nodemailer, closed', smtp('ECONNECTION', 'CONN')],
    ['nodemailer, 421', smtp('EENVELOPE', 'MAIL FROM', { responseCode: 421 })],
    ['gRPC, UNAVAILABLE', grpc(14)],
    ['gRPC, DEADLINE_EXCEEDED', grpc(4)],
    ['the AI SDK, 503', aiSdk(503)],
    ['a cause of your own error', new Error('no label', { cause: stripe('ECONNRESET') })],
  ])('accepts %s', async (_title, thrown) => {
    expect(await isOutage(thrown)).toBe(true)
  })

  const circular = new Error('circular')
  circular.cause = circular

  test.each([
    ["the manual's status 500", new Error('status 500')],
    ['axios, 404', axios(404, 'ERR_BAD_REQUEST')],
    ['Stripe, 500', errorWith({ type: 'StripeAPIError', statusCode: 500 })],
    ['OpenAI, 429', errorWith({ status: 429 })],
    ['AWS, 500', aws(500)],
    ['axios, invalid JSON', inBody('ERR_BAD_RESPONSE', 'Unexpected end of JSON input')],
    ['nodemailer, a rejected recipient', smtp('EENVELOPE', 'RCPT TO', { responseCode: 550 })],
    ['nodemailer, closed with 554', smtp('ECONNECTION', 'CONN', { responseCode: 554 })],
    [
      'nodemailer, a wrong TLS setting',
      smtp('ESOCKET', 'CONN', { originalCode: 'ERR_SSL_WRONG_VERSION_NUMBER' }),
    ],
    ['gRPC, INVALID_ARGUMENT', grpc(3)],
    ['an unrelated error with the code 14', errorWith({ code: 14, codeName: 'TypeMismatch' })],
    ['an unrelated error with the code 4', errorWith({ code: 4, details: 'exit status' })],
    ['an unrelated error with the responseCode 421', errorWith({ responseCode: 421 })],
    ['the AI SDK, 429', aiSdk(429)],
    ['an unknown host, in nodemailer', smtp('EDNS', 'CONN', { originalCode: 'ENOTFOUND' })],
    ['an unknown host, in gRPC', grpc(14, 'Name resolution failed for target dns:typo')],
    ['an unknown host', fetchFailed('ENOTFOUND')],
    ['an unknown host, in OpenAI', openAi('ENOTFOUND')],
    ['an unknown host, in Stripe', stripe('ENOTFOUND')],
    ['an invalid URL', fetchFailed('ERR_INVALID_URL')],
    ['a bug', new TypeError('x is not a function')],
    ['a circular cause', circular],
    ['null', null],
  ])('rejects %s', async (_title, thrown) => {
    expect(await isOutage(thrown)).toBe(false)
  })
})

test.each([
  ['no other timeout', undefined, null, 600_000],
  ['a long timeout of the job', '1h', null, 600_000],
  ['a short one', '30s', null, 24_000],
  ['a step that has a shorter one', '30s', '10s', 8_000],
  ['a step that has none', '30s', undefined, 24_000],
] as const)('a hang is an outage with %s', async (_title, timeout, stepTimeout, ms) => {
  await using mill = await openMill()
  const breaker = circuitBreaker({ threshold: 1 })
  await mill.enqueue(call, undefined, { timeout })
  const handlers = defineHandlers().handle(call, (_input, run) => {
    const request = (): Promise<void> =>
      breaker(run, () => new Promise<void>(() => setImmediate(() => mill.advance(ms))))
    return stepTimeout === null ? request() : run.step('call', request, { timeout: stepTimeout })
  })
  const [first] = await mill.drain(handlers)
  expect(first?.error).toMatchObject({
    message: `the request took longer than its timeout of ${ms} ms`,
    outageUntil: expect.any(Number),
  })
})
