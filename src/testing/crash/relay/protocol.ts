import type { Socket } from 'node:net'

/** A message of PostgreSQL's wire protocol. Those that open a connection have the type `startup`. */
export interface Message {
  readonly type: string
  readonly bytes: Buffer
}

/** The types of a client's messages, by their names in PostgreSQL's manual. */
export const CLIENT = {
  Startup: 'startup',
  Query: 'Q',
  FunctionCall: 'F',
  Parse: 'P',
  Bind: 'B',
  Describe: 'D',
  Execute: 'E',
  Close: 'C',
  Flush: 'H',
  Sync: 'S',
  CopyData: 'd',
  CopyDone: 'c',
  CopyFail: 'f',
  Terminate: 'X',
} as const

/** The types of the server's messages that the relay reads. */
export const SERVER = {
  BackendKeyData: 'K',
  ReadyForQuery: 'Z',
  ParseComplete: '1',
  BindComplete: '2',
  CloseComplete: '3',
  ParameterDescription: 't',
  RowDescription: 'T',
  NoData: 'n',
  CommandComplete: 'C',
  EmptyQueryResponse: 'I',
  PortalSuspended: 's',
  CopyInResponse: 'G',
  CopyBothResponse: 'W',
  ErrorResponse: 'E',
  NoticeResponse: 'N',
  NotificationResponse: 'A',
} as const

export const MILLRACE_STARTUP = 'application_name\0millrace '
const HEADER_LENGTH = 5
const TLS_REQUEST_LENGTH = 8
const MAX_LENGTH = 2 ** 30

/** Calls `listener` with the messages that have arrived together. */
export function onMessages(socket: Socket, listener: (messages: Message[]) => void): void {
  let header: Buffer | null = null
  socket.on('readable', () => {
    const messages: Message[] = []
    while ((header ??= socket.read(HEADER_LENGTH))?.length === HEADER_LENGTH && header) {
      // A startup message has no type byte. It is short, so its length starts with a zero.
      const type = header[0] === 0 ? CLIENT.Startup : header.toString('latin1', 0, 1)
      const length = type === CLIENT.Startup ? header.readInt32BE(0) : header.readInt32BE(1) + 1
      if (length < HEADER_LENGTH || length > MAX_LENGTH) return void socket.destroy()
      const body = length === HEADER_LENGTH ? Buffer.alloc(0) : socket.read(length - HEADER_LENGTH)
      if (body === null) break
      messages.push({ type, bytes: Buffer.concat([header, body]) })
      header = null
    }
    listener(messages)
  })
}

export function hasType(message: Message | undefined, ...types: readonly string[]): boolean {
  return message !== undefined && types.includes(message.type)
}

/** Whether the client may wait for the server after this message. */
export function endsRequest(message: Message): boolean {
  const { Query, FunctionCall, Sync, Flush, Terminate } = CLIENT
  return hasType(message, Query, FunctionCall, Sync, Flush, Terminate)
}

export function isError({ type }: Message): boolean {
  return type === SERVER.ErrorResponse
}

export function isTlsRequest({ type, bytes }: Message): boolean {
  return type === CLIENT.Startup && bytes.length === TLS_REQUEST_LENGTH
}

export function firstInteger({ bytes }: Message): number {
  return bytes.readInt32BE(HEADER_LENGTH)
}

export function firstStrings({ bytes }: Message): string[] {
  return bytes.toString('utf8', HEADER_LENGTH).split('\0', 2)
}

export function createMessage(type: string, body: string): Message {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`)
  bytes.writeInt32BE(bytes.length - 1, 1)
  return { type, bytes }
}

export function createError(severity: 'ERROR' | 'FATAL', sqlstate: string, text: string): Message {
  return createMessage(SERVER.ErrorResponse, `S${severity}\0C${sqlstate}\0M${text}\0\0`)
}

export function send(socket: Socket, messages: readonly Message[]): void {
  if (socket.writable && messages.length > 0)
    socket.write(Buffer.concat(messages.map(({ bytes }) => bytes)))
}
