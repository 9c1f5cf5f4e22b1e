import { serveStatic } from '@hono/node-server/serve-static'
import { eq } from 'drizzle-orm'
import { Hono, type Context } from 'hono'
import { basicAuth } from 'hono/basic-auth'
import { bodyLimit } from 'hono/body-limit'
import { getSignedCookie, setSignedCookie } from 'hono/cookie'
import { csrf } from 'hono/csrf'
import { HTTPException } from 'hono/http-exception'
import { dashboard } from 'millrace/dashboard'
import { z } from 'zod'
import { decode } from './csv.ts'
import { db, mill } from './db.ts'
import { digest, importCsv, Payment, Person, reminders, upgrade, welcome } from './jobs.ts'
import { uploads, users } from './schema.ts'
import { isSigned } from './signature.ts'

const Secret = z.string().min(16)
const Secrets = z.object({ COOKIE_SECRET: Secret, WEBHOOK_SECRET: Secret, ADMIN_PASSWORD: Secret })
const { COOKIE_SECRET, WEBHOOK_SECRET, ADMIN_PASSWORD } = Secrets.parse(process.env)
const Signup = Person.extend({ timezone: z.string().refine(isTimezone, 'Unknown time zone') })

export const app = new Hono().use(csrf(), bodyLimit({ maxSize: 2_000_000 }))

app.post('/signup', async (c) => {
  const { timezone, ...person } = await readJson(c, Signup)
  // The user, the jobs and the schedule commit together, or not at all.
  const id = await db.transaction(async (tx) => {
    const [user] = await tx.insert(users).values(person).onConflictDoNothing().returning()
    if (!user) throw new HTTPException(409, { message: 'This address already has an account' })
    const input = { userId: user.id }
    const producer = mill.in(tx)
    await producer.enqueue(welcome, input)
    await producer.enqueue(reminders, input)
    await producer.schedule(`digest/${user.id}`, {
      cron: '0 8 * * *',
      timezone,
      kind: digest,
      input,
    })
    return user.id
  })
  const secure = process.env.APP_ENV !== 'development'
  await setSignedCookie(c, 'user', id, COOKIE_SECRET, { httpOnly: true, sameSite: 'Lax', secure })
  return c.json({ id }, 201)
})

app.get('/account', async (c) => {
  const { id, name, plan, importJobId } = await currentUser(c)
  const job = importJobId === null ? null : await mill.jobs.get(importJobId)
  const lastImport = job && {
    state: job.state,
    progress: job.state === 'running' ? job.progress : null,
    result: job.state === 'completed' ? job.result : null,
    // Only the message of a GiveUp is written for users.
    error: job.state === 'dead' && job.reason === 'gave-up' ? job.error?.message : null,
  }
  return c.json({ id, name, plan, lastImport })
})

app.post('/imports', async (c) => {
  const user = await currentUser(c)
  const csv = decode(await c.req.bytes(), c.req.header('content-type'))
  if (csv === undefined) {
    return c.text(
      'The file cannot be read as text. Save it as CSV in UTF-8 (in Excel, "CSV UTF-8").',
      400,
    )
  }
  const upload = { id: crypto.randomUUID(), userId: user.id, csv }
  await db.transaction(async (tx) => {
    await tx.insert(uploads).values(upload) // too large for a job's input
    const job = await mill.in(tx).enqueue(importCsv, { uploadId: upload.id })
    await tx.update(users).set({ importJobId: job.id }).where(eq(users.id, user.id))
  })
  return c.body(null, 202)
})

app.post('/webhooks/payment', async (c) => {
  const signature = c.req.header('x-signature') ?? ''
  if (!isSigned(await c.req.text(), signature, WEBHOOK_SECRET)) return c.text('Bad signature', 401)
  await mill.enqueue(upgrade, await readJson(c, Payment))
  return c.body(null, 202)
})

const board = dashboard(mill, { access: () => ({ level: 'operate', by: 'admin' }) })
const requireAdmin = basicAuth({ username: 'admin', password: ADMIN_PASSWORD })
app.all('/admin/jobs/*', requireAdmin, (c) => board.fetch(c.req.raw))
app.get('/pico.css', serveStatic({ path: 'node_modules/@picocss/pico/css/pico.classless.css' }))
app.get('*', serveStatic({ root: 'public' }))

async function currentUser(c: Context) {
  const id = await getSignedCookie(c, COOKIE_SECRET, 'user')
  const [user] = id ? await db.select().from(users).where(eq(users.id, id)) : []
  if (!user) throw new HTTPException(401, { message: 'Sign up first' })
  return user
}

async function readJson<T>(c: Context, schema: z.ZodType<T>) {
  const { data, error } = schema.safeParse(await c.req.json().catch(() => null))
  if (error) throw new HTTPException(400, { message: z.prettifyError(error) })
  return data
}

function isTimezone(timeZone: string) {
  // `Intl` accepts abbreviations such as BST, but a schedule rejects them as ambiguous.
  if (timeZone.length === 3 && timeZone !== 'UTC') return false
  try {
    return Boolean(new Intl.DateTimeFormat('en', { timeZone }))
  } catch {
    return false
  }
}
