import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { CitusServer, Cluster } from './cluster.ts'

/** A TCP relay in front of a node. It holds messages to the node, and loses none. */
export interface NodeRelay extends AsyncDisposable {
  /** Holds each `COMMIT PREPARED`, until the result is disposed of. */
  holdCommits(): HeldCommits
  /** Delays each `COMMIT PREPARED` from now on. */
  delayCommits(ms: number): void
}

export interface HeldCommits extends Disposable {
  /** The sessions on the coordinator that wait for the node. */
  readonly pids: readonly number[]
  /** Holds all other messages too. */
  silence(): void
  /** The same, beginning with the first message that contains `text`. Resolves when that has arrived. */
  silenceAt(text: string): Promise<void>
}

const COMMIT = /COMMIT PREPARED 'citus_0_(\d+)_/

/** Registers the relay as the address of `node`. */
export async function relayNode({ coordinator }: Cluster, node: CitusServer): Promise<NodeRelay> {
  const sockets = new Set<Socket>()
  let hold: ((message: string) => Promise<unknown> | undefined) | undefined

  const listener = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: node.port, host: '127.0.0.1', noDelay: true })
    for (const socket of [client, server]) sockets.add(socket.on('error', () => client.destroy()))
    let queue: Promise<unknown> = Promise.resolve()
    client.on('data', (data) => {
      queue = queue.then(() => hold?.(data.toString('latin1'))).then(() => server.write(data))
    })
    client.on('close', () => void queue.then(() => server.destroy()))
    server.pipe(client)
  }).listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const address = listener.address()
  if (address === null || typeof address === 'string') throw new Error('the relay has no port')
  await coordinator.sql(
    `select citus_update_node(nodeid, '127.0.0.1', $2) from pg_dist_node where nodeport = $1`,
    [node.port, address.port],
  )
  await coordinator.sql('select start_metadata_sync_to_all_nodes()')

  return {
    delayCommits(ms) {
      hold = (message) => (COMMIT.test(message) ? pause(ms) : undefined)
    },
    holdCommits() {
      const released = new AbortController()
      const release = once(released.signal, 'abort')
      const pids: number[] = []
      let isSilent = false
      let onMessage: ((message: string) => void) | undefined
      hold = (message) => {
        onMessage?.(message)
        const [, pid] = COMMIT.exec(message) ?? []
        if (pid !== undefined) pids.push(Number(pid))
        return isSilent || pid !== undefined ? release : undefined
      }
      return {
        pids,
        silence: () => void (isSilent = true),
        silenceAt: (text) =>
          new Promise((resolve) => {
            onMessage = (message) => {
              isSilent ||= message.includes(text)
              if (isSilent) resolve()
            }
          }),
        [Symbol.dispose]() {
          hold = undefined
          released.abort()
        },
      }
    },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy()
      await once(listener.close(), 'close')
    },
  }
}
