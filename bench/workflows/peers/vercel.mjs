// Vercel Workflow on PostgreSQL. Its queue calls workflows and steps over HTTP, so this process serves
// the two routes of the build, without a web framework.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { buffer } from 'node:stream/consumers'
import { createWorld } from '@workflow/world-postgres'
import { Pool } from 'pg'
import { start } from 'workflow/api'
import { setWorld } from 'workflow/runtime'

const CONCURRENCY = 20
const load = createRequire(import.meta.url)

/** @type {import('../tasks/index.mjs').Open} */
export async function open({ url }) {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const origin = `http://127.0.0.1:${server.address().port}`
  // Without these it probes ports for its routes, and migrates a database at a default address.
  Object.assign(process.env, { WORKFLOW_LOCAL_BASE_URL: origin, WORKFLOW_POSTGRES_URL: url })
  execFileSync(process.execPath, [
    load.resolve('./node_modules/@workflow/world-postgres/bin/setup.js'),
  ])
  // The size of the pool is what its guide advises.
  const world = createWorld({
    connectionString: url,
    queueConcurrency: CONCURRENCY,
    maxPoolSize: CONCURRENCY + 2,
  })
  setWorld(world)
  const [flow, step] = [load('./build/flow.cjs'), load('./build/step.cjs')]

  async function serve(request, response) {
    const { POST } = request.url.endsWith('/step') ? step : flow
    const init = { method: 'POST', headers: request.headers, body: await buffer(request) }
    const result = await POST(new Request(origin + request.url, init))
    response.writeHead(result.status, Object.fromEntries(result.headers)).end(await result.text())
  }

  server.on('request', (request, response) => void serve(request, response))
  const pool = new Pool({ connectionString: url, max: 1 })
  return {
    async workOnSteps(onStep) {
      const [{ threeSteps }] = Object.values(
        load('./build/.well-known/workflow/v1/manifest.json').workflows,
      )
      process.on('bench:step', onStep)
      await world.start()
      return (caller) => start({ workflowId: threeSteps.workflowId }, [caller])
    },
    recorded: async () => (await pool.query(RECORDED)).rows[0],
    async close() {
      await Promise.all([world.close(), pool.end()])
      server.close()
    },
  }
}

const RECORDED = `
select
  (select count(*) from workflow.workflow_runs where status = 'completed')::int as completed,
  (select count(*) from workflow.workflow_steps where status = 'completed')::int as steps`
