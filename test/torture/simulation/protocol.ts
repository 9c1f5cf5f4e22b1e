// What the simulation needs of PostgreSQL's wire protocol. A message has a type, a length and a body.

/** The first message of a connection has no type. */
export const STARTUP = ''
export const PARSE = 'P'
export const QUERY = 'Q'
export const SYNC = 'S'
export const TERMINATE = 'X'

export const BACKEND_KEY = 'K'
export const COMMAND_COMPLETE = 'C'
export const DATA_ROW = 'D'
export const ERROR = 'E'
export const NOTICE = 'N'
export const NOTIFICATION = 'A'
export const READY = 'Z'

export function typeOf([first]: Buffer): string {
  return first ? String.fromCodePoint(first) : STARTUP
}

/** One character for each byte. */
export function bodyOf(message: Buffer): string {
  return message.toString('latin1', typeOf(message).length + 4)
}

export function createMessage(type: string, body: string = ''): Buffer {
  const message = Buffer.from(`${type}\0\0\0\0${body}`, 'latin1')
  message.writeInt32BE(body.length + 4, type.length)
  return message
}

/** Returns a function that takes the next chunk of a stream, and returns the messages that it completes. */
export function createMessageReader(): (chunk: Buffer) => readonly Buffer[] {
  let rest: Buffer = Buffer.alloc(0)
  return (chunk) => {
    const messages: Buffer[] = []
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    while (rest.length > 4) {
      const offset = typeOf(rest).length
      const size = offset + rest.readInt32BE(offset)
      if (rest.length < size) break
      messages.push(rest.subarray(0, size))
      rest = rest.subarray(size)
    }
    return messages
  }
}

/** A field of an error or a notice: its SQLSTATE (C) or its text (M). */
export function fieldOf(message: Buffer, name: 'C' | 'M'): string | undefined {
  const fields = bodyOf(message).split('\0')
  return fields.find((field) => field.startsWith(name))?.slice(1)
}
