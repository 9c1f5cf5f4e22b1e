export const clientOptions = {
  connections: 5,
  environment: process.env.APP_ENV ?? 'development', // staging cannot run production's jobs
  listenUrl: process.env.DIRECT_URL, // a pooler in transaction mode delivers no notifications
}

export const workerOptions = {
  concurrency: 4, // below the size of Drizzle's pool, and of a pooler's
  queues: { default: 4, mail: 2, imports: 1 }, // slow mails and imports leave a slot for upgrades
  grace: '25s', // below the time after which your platform kills the process
} as const

const lease = '15s' // how long the jobs of a killed worker wait

// The timeout is below the grace period.
export const jobOptions = { lease, timeout: '20s' } as const

// A workflow can stop between steps, so each step gets the timeout. `timeout` would limit their sum.
export const workflowOptions = { lease, steps: { timeout: '20s' } } as const
