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
  const { index, delimiter, nameColumns, emailColumn } = findHeader(lines)
  const table = lines.fill('', 0, index).join('\n') // drops a title, but keeps the line numbers
  try {
    const rows = parse<Partial<Record<string, string>>>(table, {
      delimiter,
      columns: columnNames,
      trim: true,
      relaxQuotes: true,
      relaxColumnCountLess: true, // some programs omit empty cells at the end of a row
      skipEmptyLines: true,
      skipRecordsWithEmptyValues: true,
    }).map((row) => ({
      name: nameColumns.flatMap((column) => row[column] || []).join(' '),
      email: row[emailColumn]?.split(' ::: ')[0], // Google puts several addresses in one cell
    }))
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
      const found = findColumns(columns)
      if (found) return { index, delimiter, ...found }
    }
  }
  throw new GiveUp(
    'The first 20 lines need a header with one Name or First Name column, and one Email column.',
  )
}

// In order of preference. Mailchimp exports "Email Address", and Google "E-mail 1 - Value".
const EMAIL_COLUMNS = ['email', 'emailaddress', 'email1value']
const NAME_COLUMNS = [['name'], ['fullname'], ['firstname', 'middlename', 'lastname']]

function findColumns(columns: readonly string[]) {
  const count = (name: string) => columns.filter((column) => column === name).length
  const emailColumn = EMAIL_COLUMNS.find(count)
  const nameColumns = NAME_COLUMNS.find((names) => names.some(count))
  if (!emailColumn || !nameColumns) return undefined
  const isAmbiguous = [emailColumn, ...nameColumns].some((name) => count(name) > 1)
  return isAmbiguous ? undefined : { nameColumns, emailColumn }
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
