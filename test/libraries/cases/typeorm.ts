import { DataSource, EntitySchema } from 'typeorm'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

const Order = new EntitySchema<{ id: number }>({
  name: 'orders',
  columns: { id: { type: 'int', primary: true } },
})
const db = await new DataSource({ type: 'postgres', url, entities: [Order] }).initialize()
await checkLibrary('TypeORM', db, {
  transact: (work) => db.transaction(work),
  nest: (tx, work) => tx.transaction(work),
  insert: (tx, id) => tx.insert(Order, { id }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.destroy(),
})
