// Counts the TCP connections of this process and the bytes that it sends on them. A proxy could count
// them too, but it would add to each latency.
import { Socket } from 'node:net'

const sockets = []
let peak = 0

/** Counts the connections that open from now on. */
export function watchSockets() {
  const { connect } = Socket.prototype
  Socket.prototype.connect = function (...values) {
    sockets.push(this)
    peak = Math.max(peak, socketUsage().open)
    return connect.apply(this, values)
  }
}

/** Resets the peak to the current number of connections. */
export function resetPeak() {
  peak = socketUsage().open
}

export function socketUsage() {
  return {
    peak,
    open: sockets.filter((socket) => !socket.destroyed && !socket.writableEnded).length,
    bytes: sockets.reduce((sum, socket) => sum + (socket.bytesWritten ?? 0), 0),
  }
}
