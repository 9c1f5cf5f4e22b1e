import { integer, pgTable, primaryKey, text, uuid } from 'drizzle-orm/pg-core'

export const users = pgTable('users', {
  id: uuid().primaryKey().defaultRandom(),
  email: text().notNull().unique(),
  name: text().notNull(),
  plan: text().$type<'trial' | 'pro'>().notNull().default('trial'),
  importJobId: text('import_job_id'),
})

const owner = () => uuid('user_id').references(() => users.id)

export const payments = pgTable('payments', {
  id: text().primaryKey(),
  userId: owner().notNull(),
  cents: integer().notNull(),
})

export const uploads = pgTable('uploads', {
  id: uuid().primaryKey(),
  userId: owner().notNull(),
  csv: text().notNull(),
})

export const contacts = pgTable(
  'contacts',
  { userId: owner().notNull(), email: text().notNull(), name: text().notNull() },
  (table) => [primaryKey({ columns: [table.userId, table.email] })],
)
