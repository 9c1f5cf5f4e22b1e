import { createHmac, timingSafeEqual } from 'node:crypto'

export function sign(body: string, secret: string) {
  return createHmac('sha256', secret).update(body).digest('hex')
}

export function isSigned(body: string, signature: string, secret: string) {
  const [actual, expected] = [Buffer.from(signature), Buffer.from(sign(body, secret))]
  return actual.length === expected.length && timingSafeEqual(actual, expected)
}
