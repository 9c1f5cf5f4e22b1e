import { until } from '../load.mjs'
import { PLAIN } from './kinds.mjs'

const TABLE = `
  create table payments as
    select i as id, i % 20011 as payer, i % 19997 as payee, md5(i::text) as note
    from generate_series(1, 100000) i;
  alter table payments add primary key (id);
  create index on payments (payer);
  create index on payments (payee);
  analyze payments`

// The best plan is a bitmap scan of both indexes.
const QUERY = `
  explain (analyze, buffers, format json)
  select * from payments where payer = 7 or payee = 7 order by id`

/** The pages that one query reads in the transaction of a handler, and on a plain connection. */
export async function userSql(session, _options, measured) {
  await session.prepare([PLAIN], () => session.observer.query(TABLE))
  const ownPages = await pagesOn(session.observer)
  const client = await session.connect()
  let pages
  let done = 0
  const options = { kinds: [PLAIN], concurrency: 1, isTransactional: true }
  await client.work(options, async (_data, transaction) => {
    await transaction(async (tx) => {
      pages = await pagesOn(tx)
    })
    done += 1
  })
  return session.measure({ measured, count: () => done }, async () => {
    await client.enqueue(PLAIN, {})
    if (!(await until(() => done > 0, 30_000))) throw new Error('the job was not completed')
    return { pages, ownPages }
  })
}

async function pagesOn(connection) {
  // The first execution on a connection also reads pages of the catalog.
  await connection.query(QUERY)
  const plan = (await connection.query(QUERY)).rows[0]['QUERY PLAN']
  const [{ Plan }] = typeof plan === 'string' ? JSON.parse(plan) : plan
  return Plan['Shared Hit Blocks'] + Plan['Shared Read Blocks']
}
