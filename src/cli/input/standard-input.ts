import { isUtf8 } from 'node:buffer'
import { existsSync, readFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { InvalidOptionError } from '../../errors.ts'

/**
 * Reads text from standard input. It accepts UTF-8, and UTF-16 with a byte-order mark, which
 * PowerShell writes with `>`. Other encodings cannot be told apart, and a wrong guess would change
 * letters silently. So they are rejected.
 */
export async function readStandardInput(option: string): Promise<string> {
  return decodeText(option, await buffer(process.stdin))
}

/**
 * Decodes the bytes. Throws `InvalidOptionError`, which names the encoding if it can be recognised.
 */
export function decodeText(option: string, bytes: Buffer): string {
  const marked = BYTE_ORDER_MARKS.find(({ mark }) => bytes.subarray(0, mark.length).equals(mark))
  const body = bytes.subarray(marked?.mark.length ?? 0)
  switch (marked?.encoding) {
    case 'UTF-16LE':
    case 'UTF-16BE':
      if (body.length % 2 !== 0) {
        throw new InvalidOptionError(
          option,
          '-',
          'it is UTF-16 that ends in the middle of a character. Pass the complete input.',
        )
      }
      return (marked.encoding === 'UTF-16LE' ? body : Buffer.from(body).swap16()).toString(
        'utf16le',
      )
    case 'UTF-32':
      throw encodingError(option, '-', { why: 'it is UTF-32', from: 'UTF-32' })
    default:
      return decodeUtf8(option, body)
  }
}

/**
 * Checks the encoding of the arguments. Node decodes them as UTF-8, and replaces invalid bytes with
 * U+FFFD. Linux still has the original bytes, which show whether the user typed a U+FFFD.
 */
export function checkArguments(argv: readonly string[]): void {
  const arg = argv.find((each) => each.includes('\uFFFD'))
  if (arg === undefined || process.platform !== 'linux') return
  if (!existsSync(CMDLINE_PATH) || isUtf8(readFileSync(CMDLINE_PATH))) return
  throw encodingError('argument', arg, {
    why: 'the terminal or the script does not write UTF-8',
    from: LIKELY_ENCODING,
  })
}

const CMDLINE_PATH = '/proc/self/cmdline'
const LIKELY_ENCODING = 'WINDOWS-1252'

const BYTE_ORDER_MARKS = [
  { encoding: 'UTF-32', mark: Buffer.from([0xff, 0xfe, 0, 0]) },
  { encoding: 'UTF-32', mark: Buffer.from([0, 0, 0xfe, 0xff]) },
  { encoding: 'UTF-16LE', mark: Buffer.from([0xff, 0xfe]) },
  { encoding: 'UTF-16BE', mark: Buffer.from([0xfe, 0xff]) },
  { encoding: 'UTF-8', mark: Buffer.from([0xef, 0xbb, 0xbf]) },
] as const

function decodeUtf8(option: string, bytes: Buffer): string {
  if (bytes.includes(0)) {
    const why = 'it contains NUL bytes, as UTF-16 without a byte-order mark does'
    throw encodingError(option, '-', { why, from: 'UTF-16LE' })
  }
  if (isUtf8(bytes)) return bytes.toString('utf8')
  // In UTF-8 the byte of a line feed is never part of another character, so the text can be split
  // before decoding.
  const lines = bytes.toString('latin1').split('\n')
  const index = lines.findIndex((line) => !isUtf8(Buffer.from(line, 'latin1')))
  const line = Buffer.from(lines[index] ?? '', 'latin1').toString('utf8')
  const why = `line ${index + 1} is not UTF-8; it may be Latin-1 or a Windows code page`
  throw encodingError(option, line.trim(), { why, from: LIKELY_ENCODING })
}

function encodingError(
  option: string,
  got: string,
  { why, from }: { readonly why: string; readonly from: string },
): InvalidOptionError {
  const cure = `Save it as UTF-8, or convert it: iconv -f ${from} -t UTF-8`
  return new InvalidOptionError(option, got, `${why}. ${cure}`)
}
