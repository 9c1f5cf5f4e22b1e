import { eq } from 'drizzle-orm'
import { defineHandlers, GiveUp } from 'millrace'
import { parseCsv } from './csv.ts'
import { db, mill } from './db.ts'
import { digest, importCsv, Person, receipt, reminders, upgrade, welcome } from './jobs.ts'
import { sendMail } from './mail.ts'
import { contacts, payments, uploads, users } from './schema.ts'

const BATCH_SIZE = 500

export const handlers = defineHandlers()
  .handle(welcome, ({ userId }, { id, signal }) => sendMail(userId, 'Welcome', { key: id, signal }))
  .handle(reminders, async ({ userId }, run) => {
    for (const day of [3, 6]) {
      await run.sleep(`until day ${day}`, '3d')
      await run.step(`remind on day ${day}`, (key, { signal }) =>
        sendMail(userId, `Day ${day} of your trial: upgrade to Pro`, { key, signal }),
      )
    }
  })
  .handle(upgrade, (payment, run) =>
    run.transaction(db, async (tx) => {
      const { rowCount } = await tx.insert(payments).values(payment).onConflictDoNothing()
      if (rowCount === 0) return // the provider repeated its webhook
      await tx.update(users).set({ plan: 'pro' }).where(eq(users.id, payment.userId))
      await mill.in(tx).jobs.cancel({ kind: reminders, dedupKey: payment.userId })
      await mill.in(tx).enqueue(receipt, payment)
    }),
  )
  .handle(receipt, ({ userId, cents }, { id, signal }) =>
    sendMail(userId, `We received $${(cents / 100).toFixed(2)}`, { key: id, signal }),
  )
  .handle(digest, async ({ userId }, run) => {
    // The count is a step, so that a retry sends the same text with the same key.
    const count = await run.step('count', () => db.$count(contacts, eq(contacts.userId, userId)))
    await run.step('send', (key, { signal }) =>
      sendMail(userId, `You have ${count} contacts`, { key, signal }),
    )
  })
  .handle(importCsv, async ({ uploadId }, run) => {
    // An upload never changes, so each run can read it outside a step.
    const [upload] = await db.select().from(uploads).where(eq(uploads.id, uploadId))
    if (!upload) throw new GiveUp(`Upload ${uploadId} does not exist`)
    const rows = parseCsv(upload.csv)
    let added = 0
    for (let start = 0; start < rows.length; start += BATCH_SIZE) {
      const end = Math.min(start + BATCH_SIZE, rows.length)
      added += await run.transaction(`rows ${start + 1} to ${end}`, db, async (tx) => {
        const people = rows.slice(start, end).flatMap((row) => Person.safeParse(row).data ?? [])
        if (people.length === 0) return 0
        const values = people.map((person) => ({ ...person, userId: upload.userId }))
        const { rowCount } = await tx.insert(contacts).values(values).onConflictDoNothing()
        return rowCount ?? 0
      })
      run.progress(end, rows.length)
    }
    return { added, skipped: rows.length - added }
  })
