import { Socket } from 'node:net'
import { shutdownSignal } from 'millrace'
import type { Routes } from '../chaos/process-group.ts'
import { createSharedLog, only } from './log.ts'
import type { Member, Placement } from './members.ts'
import { startWorker } from './worker.ts'
import type { TrialSettings } from './worker.ts'

/** Runs the jobs of the trials until SIGTERM. */
async function work(settings: Routes & TrialSettings): Promise<void> {
  const { routes, trials } = settings
  const signal = shutdownSignal()
  // Only this event needs the proxies, which cost CPU time.
  const route = (member: Member): Member =>
    trials[0]?.event === 'disconnect' ? { ...member, url: String(routes[member.url]) } : member
  const [first, ...others] = settings.members
  const members: Placement = [route(first), ...others.map(route)]
  const sockets =
    first.isDistributed && trials[0]?.event === 'disconnect' ? trackSockets() : undefined
  const { name, ended } = await startWorker(settings, signal, members)
  if (sockets !== undefined) {
    const log = createSharedLog(settings.sharedLog, name)
    const ports = new Set([first, members[0]].map(({ url }) => Number(new URL(url).port)))
    const countHits = (): number =>
      only(log.of(trials[0]?.name ?? '').facts(), 'process-hit').filter(
        ({ target }) => target === name,
      ).length
    resetNodeSockets(sockets, ports, countHits)
  }
  process.send?.(name)
  await ended
}

function trackSockets(): ReadonlySet<Socket> {
  const sockets = new Set<Socket>()
  Socket.prototype.connect = new Proxy(Socket.prototype.connect, {
    apply(connect, socket: Socket, args) {
      sockets.add(socket.once('close', () => sockets.delete(socket)))
      return Reflect.apply(connect, socket, args)
    },
  })
  return sockets
}

/** Connections to the nodes bypass the proxies, so the process breaks them itself after each hit. */
function resetNodeSockets(
  sockets: ReadonlySet<Socket>,
  coordinatorPorts: ReadonlySet<number>,
  countHits: () => number,
): void {
  let hits = 0
  setInterval(() => {
    if (countHits() === hits) return
    hits += 1
    for (const socket of sockets) {
      if (socket.remotePort && !coordinatorPorts.has(socket.remotePort)) socket.resetAndDestroy()
    }
  }, 20).unref()
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
if (!process.connected) process.exit()
await work(JSON.parse(process.argv[2] ?? ''))
process.disconnect?.()
