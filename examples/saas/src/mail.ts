import { eq } from 'drizzle-orm'
import { GiveUp } from 'millrace'
import { db } from './db.ts'
import { users } from './schema.ts'

type Delivery = { key: string; signal: AbortSignal }

/** A crash can repeat the request, so the provider must send only one mail for each key. */
export async function sendMail(userId: string, subject: string, { key, signal }: Delivery) {
  const [user] = await db.select().from(users).where(eq(users.id, userId))
  if (!user) throw new GiveUp(`User ${userId} does not exist`)
  const { MAIL_URL, MAIL_TOKEN } = process.env
  if (!MAIL_URL) throw new Error('Set MAIL_URL to the URL of your provider, or to "console"')
  if (MAIL_URL === 'console') return console.log(`Mail to ${user.email}: ${subject}`)

  const body = JSON.stringify({ to: user.email, subject, text: `Hello ${user.name}! ${subject}.` })
  const headers = {
    authorization: `Bearer ${MAIL_TOKEN}`,
    'content-type': 'application/json',
    'idempotency-key': key,
  }
  const response = await fetch(MAIL_URL, {
    method: 'POST',
    redirect: 'manual',
    headers,
    body,
    signal,
  })
  await response.body?.cancel()
  if (!response.ok) throw new Error(`The mail provider responded with ${response.status}`)
}
