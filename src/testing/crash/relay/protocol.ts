import type { Socket } from 'node:net'

/** A message of PostgreSQL's wire protocol. Those that open a connection have the type `startup`. */
export interface Message {
  readonly type: string
  readonly bytes: Buffer
}

const HEADER_LENGTH = 5

export function onMessages(socket: Socket, listener: (message: Message) => void): void {
  let chunks: Buffer[] = []
  let missing = HEADER_LENGTH
  socket.on('data', (chunk: Buffer) => {
    chunks.push(chunk)
    missing -= chunk.length
    if (missing > 0) return
    let rest = Buffer.concat(chunks)
    while (rest.length >= lengthOf(rest)) {
      const length = lengthOf(rest)
      if (length < HEADER_LENGTH) return void socket.destroy()
      const type = rest[0] === 0 ? 'startup' : rest.toString('latin1', 0, 1)
      listener({ type, bytes: rest.subarray(0, length) })
      rest = rest.subarray(length)
    }
    chunks = [rest]
    missing = lengthOf(rest) - rest.length
  })
}

// A startup message has no type byte. It is short, so its length starts with a zero.
function lengthOf(bytes: Buffer): number {
  if (bytes.length < HEADER_LENGTH) return HEADER_LENGTH
  return bytes[0] === 0 ? bytes.readInt32BE(0) : bytes.readInt32BE(1) + 1
}

export function firstStrings({ bytes }: Message): string[] {
  return bytes.toString('utf8', HEADER_LENGTH).split('\0', 2)
}

export function createMessage(type: string, body: string): Message {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`)
  bytes.writeInt32BE(bytes.length - 1, 1)
  return { type, bytes }
}

export function send(socket: Socket, messages: readonly Message[]): void {
  if (socket.writable) socket.write(Buffer.concat(messages.map(({ bytes }) => bytes)))
}
