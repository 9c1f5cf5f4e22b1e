import { createPool, sql } from 'slonik'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

const pool = await createPool(url)
await checkLibrary('Slonik', pool, {
  transact: (work) => pool.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.query(sql.unsafe`insert into orders values (${id})`),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(pool),
  close: () => pool.end(),
})
