import { isUtf8 } from 'node:buffer'
import { CsvError, parse } from 'csv-parse/sync'
import iconv from 'iconv-lite' // Node 20's TextDecoder misreads Windows-1252
import { GiveUp } from 'millrace'

/** Spreadsheets save UTF-8, UTF-16 with a byte order mark, or the code page of Windows. */
export function decode(bytes: Buffer) {
  if (['fffe', 'feff'].includes(bytes.toString('hex', 0, 2))) return iconv.decode(bytes, 'utf-16')
  return iconv.decode(bytes, isUtf8(bytes) ? 'utf-8' : 'windows-1252')
}

/** A retry cannot repair a file, so this gives up, with a message for the user. */
export function parseCsv(csv: string): unknown[] {
  const lines = csv.split(/\r\n|\r|\n/)
  const { index, delimiter } = findHeader(lines)
  const table = lines.fill('', 0, index).join('\n') // drops a title, but keeps the line numbers
  try {
    const rows = parse<Record<string, string>>(table, {
      delimiter,
      columns: (header) => header.map(columnName),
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
  for (const [index, line] of lines.slice(0, 20).entries()) {
    for (const delimiter of [',', ';', '\t', '|']) {
      const columns = line.split(delimiter).map(columnName)
      const hasOne = (name: string) => columns.filter((column) => column === name).length === 1
      if (hasOne('name') && hasOne('email')) return { index, delimiter }
    }
  }
  throw new GiveUp('The first 20 lines need a header with one Name column and one Email column.')
}

/** "E-Mail" becomes "email". */
function columnName(heading: string) {
  return heading.toLowerCase().replaceAll(/\W/g, '')
}
