import { CsvError, parse } from 'csv-parse/sync'
import iconv from 'iconv-lite' // Node 20's TextDecoder misreads Windows-1252
import { GiveUp } from 'millrace'

/** Spreadsheets save UTF-8, UTF-16 with a byte order mark, or the code page of Windows. */
export function decode(bytes: Buffer) {
  if (['fffe', 'feff'].includes(bytes.toString('hex', 0, 2))) return iconv.decode(bytes, 'utf-16')
  // The majority decides, so that one stray byte does not garble every name of a UTF-8 file.
  const nonAscii = bytes.toString().replaceAll(/\p{ASCII}/gu, '')
  const valid = nonAscii.replaceAll('\uFFFD', '')
  return iconv.decode(bytes, 2 * valid.length >= nonAscii.length ? 'utf-8' : 'windows-1252')
}

/** A retry cannot repair a file, so this gives up, with a message for the user. */
export function parseCsv(csv: string): unknown[] {
  const lines = csv.split(/\r\n|\r|\n/)
  const { index, delimiter } = findHeader(lines)
  const table = lines.fill('', 0, index).join('\n') // drops a title, but keeps the line numbers
  try {
    const rows = parse<Record<string, string>>(table, {
      delimiter,
      columns: columnNames,
      trim: true,
      relaxQuotes: true,
      skipEmptyLines: true,
      skipRecordsWithEmptyValues: true,
    })
    if (rows.some(({ name, email }) => name && email?.includes('@'))) return rows
  } catch (error) {
    throw error instanceof CsvError ? new GiveUp(`Not valid CSV. ${error.message}`) : error
  }
  throw new GiveUp('No row has both a name and a valid email address.')
}

function findHeader(lines: readonly string[]) {
  for (let index = 0; index < 20; index += 1) {
    const text = lines.slice(index, index + 20).join('\n') // a quoted heading can span lines
    for (const delimiter of [',', ';', '\t', '|']) {
      const columns = columnNames(firstRow(text, delimiter))
      const hasOne = (name: string) => columns.filter((column) => column === name).length === 1
      if (hasOne('name') && hasOne('email')) return { index, delimiter }
    }
  }
  throw new GiveUp('The first 20 lines need a header with one Name column and one Email column.')
}

function firstRow(text: string, delimiter: string) {
  try {
    return parse(text, { delimiter, to: 1, trim: true, relaxQuotes: true })[0] ?? []
  } catch {
    return [] // a title, or another delimiter
  }
}

/** "E-Mail" becomes "email", unless another column has exactly that name. */
function columnNames(header: string[]) {
  return header.map((heading) => {
    const name = heading.toLowerCase().replaceAll(/[^\p{L}\p{N}]/gu, '')
    return header.includes(name) ? heading : name
  })
}
