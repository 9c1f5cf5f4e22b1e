import { drizzle } from './drizzle.ts'
import { knex, objection } from './knex.ts'
import { kysely } from './kysely.ts'
import type { Library } from './library.ts'
import { mikroOrm } from './mikro-orm.ts'
import { prisma } from './prisma.ts'
import { prisma8 } from './prisma-8.ts'
import { sequelize } from './sequelize.ts'
import { slonik } from './slonik.ts'

const LIBRARIES: readonly Library[] = [
  drizzle,
  knex,
  kysely,
  mikroOrm,
  objection,
  prisma,
  prisma8,
  sequelize,
  slonik,
]

/** Undefined for drivers, TypeORM and the application's own objects, which need no translation. */
export function libraryOf(value: unknown): Library | undefined {
  return LIBRARIES.find((library) => library.matches(value))
}
