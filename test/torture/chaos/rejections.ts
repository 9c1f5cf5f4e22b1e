import { pick } from '../random.ts'
import type { Random } from '../random.ts'

/** The different SQLSTATEs and messages with which servers and poolers reject connections. */
const REJECTIONS = [
  ['53300', 'sorry, too many clients already'],
  ['57P03', 'the database system is starting up'],
  ['08P01', 'no more connections allowed (max_client_conn)'],
  ['08P01', 'query_wait_timeout'],
  ['XX000', 'MaxClientsInSessionMode: max clients reached'],
  ['58000', 'could not get connection from the pool'],
  ['08006', 'server login has been failing, try again later'],
  ['53400', 'connection limit exceeded for this plan'],
].map((rejection) => [rejection, 1] as const)

/** A random error response to a startup message. */
export function randomRejection(random: Random): Buffer {
  const [sqlstate, message] = pick(random, REJECTIONS)
  const fields = `SFATAL\0VFATAL\0C${sqlstate}\0M${message}\0\0`
  const head = Buffer.alloc(5)
  head.write('E')
  head.writeInt32BE(4 + Buffer.byteLength(fields), 1)
  return Buffer.concat([head, Buffer.from(fields)])
}
