// A real PostgreSQL in which only one backend runs at a time. A request runs until it ends or waits
// for a lock. A backend that waits is parked with SIGSTOP, so that those which one commit unblocks
// continue in a fixed order. Real time decides only how often a running backend is checked.
import { createBackend } from './backend.ts'
import type { Backend } from './backend.ts'
import { NOTIFIED, TERMINATES } from './catalogue.ts'
import type { SetClock } from './catalogue.ts'
import * as protocol from './protocol.ts'
import type { Scheduler, Task } from './scheduler.ts'
import * as timeouts from './timeouts.ts'
import type { Interrupt } from './timeouts.ts'

export interface Server {
  /** Returns the function that sends a request. A task of the scheduler must await each call. */
  connect(client: Client): (request: readonly Buffer[]) => Promise<void>
}

export interface Client {
  onData(data: Buffer): void
  onClose(): void
}

interface Session {
  readonly client: Client
  readonly backend: Backend
  /** Pipelined behind the current one. */
  readonly requests: Buffer[]
  /** Cancelled when the backend runs again. */
  readonly timers: Task[]
  statementAt: number
  transactionAt: number
  isListening?: boolean
  hasNotified?: boolean
}

const FIRST_CHECK_MS = 15
/** Most transactions continue sooner, so their timeout need not be read. */
const MIN_IDLE_TIMEOUT_MS = 500
// In another database, where its snapshots cannot keep dead rows from being pruned.
const MONITOR_STARTUP = '\0\u0003\0\0user\0postgres\0database\0template1\0\0'

export async function createServer(
  port: number,
  { now, schedule }: Scheduler,
  setClock: SetClock,
): Promise<Server> {
  const sessions = new Set<Session>()
  const parked = new Map<number, Session>()
  const monitor = createBackend(port)
  monitor.send(protocol.createMessage(protocol.STARTUP, MONITOR_STARTUP))
  await monitor.finishes()

  async function sendNext(session: Session): Promise<void> {
    const { backend, requests } = session
    const request = sessions.has(session) && !parked.has(backend.pid) && requests.shift()
    if (!request) return
    session.statementAt = now()
    if (backend.state === 'idle') session.transactionAt = now()
    prepare(session)
    backend.send(request)
    await finishOrPark(session)
    await resumeUnblocked()
  }

  function prepare({ timers, statementAt, transactionAt }: Session): void {
    for (const timer of timers.splice(0)) timer.cancel()
    setClock(now(), statementAt, transactionAt)
  }

  async function finishOrPark(session: Session, cause?: Interrupt): Promise<void> {
    const { backend, client } = session
    for (let ms = FIRST_CHECK_MS; !(await backend.finishes(ms)); ms *= 2) {
      if (await readWaitStart(backend)) return park(session)
    }
    const messages = backend.takeMessages().filter((message) => !intercept(session, message))
    deliver(session, cause ? messages.map((each) => timeouts.replaceError(each, cause)) : messages)
    if (backend.state === 'closed') {
      sessions.delete(session)
      client.onClose()
    }
    if (backend.state === 'in-transaction') limitIdling(session)
    if (backend.state === 'idle' && session.hasNotified) await deliverNotifications(session)
    if (session.requests.length > 0) schedule(now(), () => sendNext(session))
  }

  /** Returns whether the message was meant only for the simulation. */
  function intercept(session: Session, message: Buffer): boolean {
    const type = protocol.typeOf(message)
    if (type === protocol.COMMAND_COMPLETE && message.includes('LISTEN')) session.isListening = true
    const code = type === protocol.NOTICE && protocol.fieldOf(message, 'C')
    if (code === NOTIFIED) session.hasNotified = true
    if (code === TERMINATES) {
      const pid = Number(protocol.fieldOf(message, 'M'))
      const target = [...sessions].find(({ backend }) => backend.pid === pid)
      if (target) schedule(now(), () => interrupt(target, timeouts.INTERRUPTS.terminate))
    }
    return code === NOTIFIED || code === TERMINATES
  }

  async function deliverNotifications(sender: Session): Promise<void> {
    sender.hasNotified = false
    const listeners = [...sessions].filter(
      ({ isListening, backend }) => isListening && !parked.has(backend.pid),
    )
    // A backend sends its pending notifications before it responds to a Sync.
    for (const { backend } of listeners) backend.send(protocol.createMessage(protocol.SYNC))
    for (const listener of listeners) {
      await listener.backend.finishes()
      deliver(listener, listener.backend.takeMessages().filter(isNotification))
    }
  }

  async function park(session: Session): Promise<void> {
    const { backend, timers } = session
    backend.signal('SIGSTOP')
    parked.set(backend.pid, session)
    const timeoutMs = await timeouts.readLockTimeoutMs(monitor, backend)
    timers.push(
      schedule(now() + timeoutMs, () => interrupt(session, timeouts.INTERRUPTS.lock)),
      schedule(now() + timeouts.DEADLOCK_TIMEOUT_MS, async () => {
        if (await timeouts.isDeadlocked(monitor, backend))
          await interrupt(session, timeouts.INTERRUPTS.deadlock)
      }),
    )
  }

  function limitIdling(session: Session): void {
    const since = now()
    async function check(): Promise<void> {
      const end = since + (await timeouts.readIdleTimeoutMs(session.backend))
      session.timers.push(schedule(end, () => interrupt(session, timeouts.INTERRUPTS.idle)))
    }
    session.timers.push(schedule(since + MIN_IDLE_TIMEOUT_MS, check))
  }

  async function interrupt(session: Session, cause: Interrupt): Promise<void> {
    if (!sessions.has(session)) return
    await resume(session, cause)
    await resumeUnblocked()
  }

  async function resume(session: Session, cause?: Interrupt): Promise<void> {
    const { backend } = session
    const wait = cause && (await readWaitStart(backend))
    prepare(session)
    if (cause) backend.signal(cause.signal)
    if (parked.delete(backend.pid)) backend.signal('SIGCONT')
    // Until it has handled the signal, the backend would look blocked again.
    while (wait && wait === (await readWaitStart(backend))) await backend.finishes(1)
    await finishOrPark(session, cause)
  }

  async function resumeUnblocked(): Promise<void> {
    while (parked.size > 0) {
      const pid = await monitor.select(
        `select pid from unnest(array[${[...parked.keys()].join()}]) pid where pg_blocking_pids(pid) = '{}' limit 1`,
      )
      const session = parked.get(Number(pid))
      if (session === undefined) return
      await resume(session)
    }
  }

  /** Identifies a wait for a lock, in real time. Empty or undefined if the backend is not waiting yet. */
  function readWaitStart({ pid }: Backend): Promise<string | undefined> {
    return monitor.select(`select waitstart from pg_locks where pid = ${pid} and not granted`)
  }

  return {
    connect(client) {
      const session: Session = {
        client,
        backend: createBackend(port),
        requests: [],
        timers: [],
        statementAt: 0,
        transactionAt: 0,
      }
      sessions.add(session)
      return (request) => {
        session.requests.push(Buffer.concat(request.map(timeouts.replaceTimeouts)))
        return sendNext(session)
      }
    },
  }
}

function deliver({ client }: Session, messages: readonly Buffer[]): void {
  if (messages.length > 0) client.onData(Buffer.concat(messages))
}

function isNotification(message: Buffer): boolean {
  return protocol.typeOf(message) === protocol.NOTIFICATION
}
