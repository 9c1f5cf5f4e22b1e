import { DataTypes, Sequelize } from 'sequelize'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'

const db = new Sequelize(url, { logging: false })
const Order = db.define(
  'order',
  { id: { type: DataTypes.INTEGER, primaryKey: true } },
  { timestamps: false },
)
await checkLibrary('Sequelize', db, {
  transact: (work) => db.transaction(work),
  nest: (tx, work) => db.transaction({ transaction: tx }, work),
  insert: (tx, id) => Order.create({ id }, { transaction: tx }),
  inside: (mill, tx) => mill.in(tx),
  // @ts-expect-error not a transaction
  whole: (mill) => mill.in(db),
  close: () => db.close(),
})
