import type { Sql } from 'postgres'

/** postgres.js 3.4 beside the version 4 that most of the tests have. Their `sql` has the same shape as far as tests need it. */
export async function postgres3(): Promise<(url: string, options?: object) => Sql> {
  const name: string = 'postgres-3'
  const { default: postgres }: { default: (url: string, options?: object) => Sql } = await import(
    /* @vite-ignore */ name
  )
  return postgres
}
