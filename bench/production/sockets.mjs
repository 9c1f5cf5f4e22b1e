// Counts the TCP connections of this process, their round trips and the bytes sent. A proxy could count
// them too, but it would add to each latency.
import { Socket } from 'node:net'

const sockets = []
let peak = 0
let roundTrips = 0

/** Counts the connections that open from now on. */
export function watchSockets() {
  const { connect } = Socket.prototype
  Socket.prototype.connect = function (...values) {
    sockets.push(this)
    countRoundTrips(this)
    peak = Math.max(peak, socketUsage().open)
    return connect.apply(this, values)
  }
}

/** A round trip ends with the first data after a write, so pipelined statements count once. */
function countRoundTrips(socket) {
  // The TCP handshake.
  roundTrips += 1
  let written = 0
  // Unlike `on`, this does not start the flow of data before the driver listens.
  socket.prependListener('data', () => {
    if (socket.bytesWritten > written) roundTrips += 1
    written = socket.bytesWritten
  })
}

/** Resets the peak to the current number of connections. */
export function resetPeak() {
  peak = socketUsage().open
}

export function socketUsage() {
  return {
    peak,
    roundTrips,
    open: sockets.filter((socket) => !socket.destroyed && !socket.writableEnded).length,
    bytes: sockets.reduce((sum, socket) => sum + (socket.bytesWritten ?? 0), 0),
    bytesReceived: sockets.reduce((sum, socket) => sum + socket.bytesRead, 0),
  }
}
