import { AsyncLocalStorage } from 'node:async_hooks'

/** A simulated process. It owns the timers and sockets that are created in its async context. */
export interface Host {
  run<T>(work: () => T): T
  freeze(): void
  thaw(): void
  /** Resets its connections. */
  disconnect(): void
  kill(): void
}

export interface HostState {
  readonly sockets: Set<{ reset(): void }>
  /** While the host is frozen: the tasks that have become due. */
  overdue?: Task[] | undefined
}

export interface Task {
  readonly at: number
  readonly host: HostState | undefined
  /** Only the server's tasks return a promise. Virtual time stands still until it settles. */
  run(): Promise<void> | void
  cancel(): void
}

/** Runs one task at a time, in the order of virtual time. */
export interface Scheduler {
  /** Milliseconds since the start. */
  now(): number
  schedule(at: number, run: Task['run'], host?: HostState): Task
  createHost(): Host
  currentHost(): HostState | undefined
  runUntil<T>(result: Promise<T>): Promise<T>
}

/** The date at which every simulation starts. */
export const EPOCH_MS: number = Date.UTC(2030, 0, 1)
const MAX_DURATION_MS = 900_000
const realSetImmediate = setImmediate

export function createScheduler(): Scheduler {
  const hosts = new AsyncLocalStorage<HostState>()
  // The next task is the last.
  const tasks: Task[] = []
  let now = 0

  function schedule(at: number, run: Task['run'], host?: HostState): Task {
    const task: Task = { at, run, host, cancel: () => cancel(task) }
    tasks.splice(tasks.findLastIndex((other) => other.at > at) + 1, 0, task)
    return task
  }

  function cancel(task: Task): void {
    for (const list of [tasks, task.host?.overdue ?? []]) {
      const index = list.indexOf(task)
      if (index >= 0) list.splice(index, 1)
    }
  }

  function createHost(): Host {
    const state: HostState = { sockets: new Set() }
    const host: Host = {
      run: (work) => hosts.run(state, work),
      freeze() {
        state.overdue ??= []
      },
      thaw() {
        tasks.push(...(state.overdue ?? []).toReversed())
        state.overdue = undefined
      },
      disconnect() {
        for (const socket of state.sockets) socket.reset()
      },
      kill() {
        host.freeze()
        host.disconnect()
      },
    }
    return host
  }

  function takeTask(): Task {
    for (let task = tasks.pop(); task && task.at < MAX_DURATION_MS; task = tasks.pop()) {
      if (task.host?.overdue === undefined) return task
      task.host.overdue.push(task)
    }
    throw new Error(`the program did not end within ${MAX_DURATION_MS} ms of virtual time`)
  }

  async function runUntil<T>(result: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([result]).then(() => (isSettled = true))
    for (;;) {
      // Lets the previous task finish all its promises.
      await new Promise((resolve) => realSetImmediate(resolve))
      if (isSettled) return result
      const task = takeTask()
      now = Math.max(now, task.at)
      await task.run()
    }
  }

  return { now: () => now, schedule, createHost, currentHost: () => hosts.getStore(), runUntil }
}
