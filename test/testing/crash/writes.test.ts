import { expect, test } from 'vitest'
import { statementsOf, writeOf } from '../../../src/testing/crash/relay/writes.ts'

test.each([
  ['INSERT INTO "public"."User" ("id") VALUES ($1)', ['INSERT INTO public.User']],
  ['update "orders" as "o" set paid = true', ['update orders']],
  ['with gone as (delete from a returning *) table gone', ['delete from a']],
  ["/* it's a comment */ truncate table a; call b()", ['truncate table a', 'call b']],
  ['select app.Book($1), now()', ['select book()']],
  ['select * from "book"(1)', ['select book()']],
  ['select pg_notify($1, $2)', ['select pg_notify()']],
  ['do $$ begin commit; end $$', ['do']],
  ['select now() from a for update skip locked', []],
  ["select 'delete from a', e'\\' book()', $x$; call b$x$ -- insert into a", []],
])('the writes of %s are %j', (text, labels) => {
  const writes = statementsOf(text).flatMap((sql) => writeOf(sql, new Set(['book'])) ?? [])
  expect(writes.map(({ label }) => label)).toEqual(labels)
})
