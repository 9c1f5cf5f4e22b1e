import type { Socket } from 'node:net'

/** A message of PostgreSQL's wire protocol. Those that open a connection have the type `startup`. */
export interface Message {
  readonly type: string
  readonly bytes: Buffer
}

export const MILLRACE_STARTUP = 'application_name\0millrace '
const HEADER_LENGTH = 5
const MAX_LENGTH = 2 ** 30

export function onMessages(socket: Socket, listener: (message: Message) => void): void {
  let header: Buffer | null = null
  socket.on('readable', () => {
    while ((header ??= socket.read(HEADER_LENGTH))?.length === HEADER_LENGTH && header) {
      // A startup message has no type byte. It is short, so its length starts with a zero.
      const type = header[0] === 0 ? 'startup' : header.toString('latin1', 0, 1)
      const length = type === 'startup' ? header.readInt32BE(0) : header.readInt32BE(1) + 1
      if (length < HEADER_LENGTH || length > MAX_LENGTH) return void socket.destroy()
      const body = length === HEADER_LENGTH ? Buffer.alloc(0) : socket.read(length - HEADER_LENGTH)
      if (body === null) return
      listener({ type, bytes: Buffer.concat([header, body]) })
      header = null
    }
  })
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
