import { EntitySchema, MikroORM } from '@mikro-orm/postgresql'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

const Order = new EntitySchema<{ id: number }>({
  name: 'Order',
  tableName: 'orders',
  properties: { id: { type: 'integer', primary: true } },
})
const orm = await MikroORM.init({ clientUrl: url, entities: [Order] })
await checkLibrary('MikroORM', orm.em, {
  transact: (work) => orm.em.transactional(work),
  nest: (tx, work) => tx.transactional(work),
  insert: (tx, id) => tx.persist(tx.create(Order, { id })),
  inside: (mill, tx) => mill.in(tx),
  // An entity manager has the same type inside and outside of a transaction.
  whole: (mill) => mill.in(orm.em),
  close: () => orm.close(),
})
