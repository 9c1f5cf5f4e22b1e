import { DataTypes, Sequelize } from 'sequelize'
import { url } from '../checks/fixture.ts'
import { checkLibrary } from '../checks/check-library.ts'
import { checkBusyPool } from '../checks/limit-checks.ts'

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

const small = new Sequelize(url, { logging: false, pool: { max: 1, acquire: 200 } })
await checkBusyPool(small, (work) => small.transaction(work))
await small.close()
