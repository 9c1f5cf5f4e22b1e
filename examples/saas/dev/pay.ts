import { sign } from '../src/signature.ts'
import { env } from './env.ts'

const userId = process.argv[2]
const body = JSON.stringify({ id: `payment-${userId}`, userId, cents: 900 })
const signature = sign(body, env.WEBHOOK_SECRET)
const headers = { 'content-type': 'application/json', 'x-signature': signature }
const url = `http://127.0.0.1:${env.PORT}/webhooks/payment`
const response = await fetch(url, { method: 'POST', headers, body })
if (!response.ok) throw new Error(await response.text())
