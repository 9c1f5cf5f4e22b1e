// The messages of Drizzle 0.45, Prisma 7, Knex 3 and MikroORM 7.
export const DUPLICATE = 'duplicate key value violates unique constraint "users_email_key"'
export const MISSING = 'Argument `email` is missing.'

function insertOf(rows: number): string {
  const placeholders = Array.from({ length: rows }, (_, index) => `($${index + 1})`)
  return `insert into "users" ("email") values ${placeholders.join(', ')}`
}

export function drizzleError(params: readonly string[]): Error {
  const cause = Object.assign(new Error(DUPLICATE), { code: '23505' })
  return new Error(`Failed query: ${insertOf(params.length)}\nparams: ${params.join()}`, { cause })
}

export function knexError(rows: number): Error {
  return new Error(`${insertOf(rows)} - ${DUPLICATE}`)
}

export function mikroOrmError(detail: string): Error {
  return new Error(`${DUPLICATE}\n - detail: ${detail}`)
}

export const PRISMA_HEADINGS = {
  plain: '\nInvalid `prisma.user.create()` invocation:\n\n',
  coloured:
    '\n\u001B[31mInvalid \u001B[1m`prisma.user.create()`\u001B[22m invocation:\u001B[39m\n\n',
  source:
    '\nInvalid `prisma.user.create()` invocation in\n/app/save.js:3:21\n\n  1 \n  2 async function save(data) {\n→ 3   await prisma.user.create(',
}

export function prismaError(
  values: readonly string[],
  heading: string = PRISMA_HEADINGS.plain,
): Error {
  const fields = values.map((value) => `    note: ${JSON.stringify(value)},\n`).join('')
  return new Error(`${heading}{\n  data: {\n${fields}+   email: String\n  }\n}\n\n${MISSING}`)
}
