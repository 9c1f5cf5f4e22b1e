/** The response of a server, or of a pooler in front of it, that rejects a startup message. */
export function rejection(message: string, code = '08P01'): Buffer {
  const fields = ['SFATAL', 'VFATAL', `C${code}`, `M${message}`, '']
  const body = Buffer.from(`${fields.join('\0')}\0`)
  const head = Buffer.alloc(5)
  head.write('E')
  head.writeInt32BE(body.length + 4, 1)
  return Buffer.concat([head, body])
}
