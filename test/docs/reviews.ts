import { readFileSync } from 'node:fs'

export const SIGNALS_PAGE = 'docs/guide/signals-and-children.md'

const page = readFileSync(new URL(`../../${SIGNALS_PAGE}`, import.meta.url), 'utf8')

/** The approval recipe's table, in the schema where a worker's transactions find it. */
export const CREATE_REVIEWS: string = `create table public.${/^create table (.+);$/m.exec(page)?.[1]}`

/** Ada's approval of the review `$1`, for scenarios that have no postgres.js client. */
export const APPROVE = `update public.reviews set decision = 'approved', reviewer = 'ada' where id = $1`
