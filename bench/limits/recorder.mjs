// A worker in a remote process that records when each of its runs starts and ends.
import { once } from 'node:events'
import { get } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import { now } from '../production/load.mjs'

/** A run takes `jobMs`, or calls the HTTP server at `api`. */
export async function createRecorder(client, { build, jobMs, api, ...options }) {
  const runs = []
  const work = api === undefined ? () => pause(jobMs) : await createApiCall(build, api)
  async function onJob({ group }) {
    const run = { group, start: now(), end: null }
    runs.push(run)
    try {
      await work()
    } finally {
      run.end = now()
    }
  }
  return { runs, start: () => client.work({ ...options, hasBacklog: true }, onJob) }
}

async function createApiCall(build, api) {
  const { RateLimited } = await import(build)
  // The first request of a process is slow, and would reach the server together with the next ones.
  await request(`${api}/warm-up`)
  return async () => {
    const { statusCode, headers } = await request(api)
    if (statusCode === 429) throw new RateLimited(Number(headers['retry-after']) * 1_000)
  }
}

async function request(url) {
  const [response] = await once(get(url), 'response')
  return response.resume()
}
