// Absurd. Its package does not ship its schema, so the file comes from --absurd-sql.
import { readFile } from 'node:fs/promises'
import { Absurd } from 'absurd-sdk'
import { Pool } from 'pg'

const CONNECTIONS = 20
// Its worker only polls. With the default of a quarter of a second it would be idle at times.
const POLL_SECONDS = 0.005

/** @type {import('../tasks/index.mjs').Open} */
export async function open({ url, options }) {
  const pool = new Pool({ connectionString: url, max: CONNECTIONS })
  await pool.query({ text: await readFile(String(options.absurdSql), 'utf8') })
  const absurd = new Absurd({ db: pool, queueName: 'bench' })
  await absurd.createQueue()
  return {
    async workOnSteps(onStep) {
      absurd.registerTask({ name: 'three-steps' }, async (caller, context) => {
        await context.step('first', async () => onStep(caller))
        await context.step('second', async () => onStep(caller))
        await context.step('third', async () => onStep(caller))
      })
      await absurd.startWorker({ concurrency: 100, pollInterval: POLL_SECONDS })
      return (caller) => absurd.spawn('three-steps', caller)
    },
    recorded: async () => (await pool.query(RECORDED)).rows[0],
    async close() {
      await absurd.close()
      await pool.end()
    },
  }
}

const RECORDED = `
select
  (select count(*) from absurd.t_bench where state = 'completed')::int as completed,
  (select count(*) from absurd.c_bench)::int as steps`
