import { MIMEType } from 'node:util'
// Node's own TextDecoder garbles some EUC-KR and Big5 characters, without an error.
import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding.js'
import { CsvError, parse } from 'csv-parse/sync'
import { GiveUp } from 'millrace'

/**
 * Decodes an upload with the charset that its byte order mark or its type declares, by default UTF-8.
 * Returns undefined if it is not text in that charset, because a guess could garble names.
 */
export function decode(bytes: Uint8Array, contentType = 'text/csv') {
  try {
    const charset = getBOMEncoding(bytes) ?? new MIMEType(contentType).params.get('charset')
    const text = new TextDecoder(charset ?? 'utf-8', { fatal: true }).decode(bytes)
    return text.includes('\0') ? undefined : text // PostgreSQL cannot store NUL
  } catch {
    return undefined
  }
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
      name: wholeName(nameColumns.map((column) => column && row[column])),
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
const GIVEN_NAME = /^(?:first|(?:first|given|fore|christian|f)names?)$/
const MIDDLE_NAME = /^(?:middle|(?:middle|additional|second)names?)$/
const FAMILY_NAME = /^(?:last|(?:last|family|sur|l)names?)$/

function findColumns(columns: readonly string[]) {
  const matching = (pattern: RegExp) => columns.filter((column) => pattern.test(column))
  const emailColumn = EMAIL_COLUMNS.find((name) => columns.includes(name))
  const [full, plain] = [matching(/^fullname$/), matching(/^name$/)]
  const [given, family] = [matching(GIVEN_NAME), matching(FAMILY_NAME)]
  if (!emailColumn || full.length + plain.length + given.length === 0) return undefined
  // Beside both parts, Name is the whole name. Beside one part, it may be the other.
  const isWhole = plain.length > 0 && given.length > 0 && family.length > 0
  const whole = full.length === 0 && isWhole ? plain : full
  const parts = whole.length > 0 ? [whole] : [plain, given, matching(MIDDLE_NAME), family]
  const emails = columns.filter((column) => column === emailColumn)
  if ([emails, ...parts].some((found) => found.length > 1)) return undefined
  return { nameColumns: parts.map(([column]) => column), emailColumn }
}

function wholeName([name, given, middle, family]: readonly (string | undefined)[]) {
  if (!name) return join(given, middle, family)
  if (family) {
    const hasFamily = name.includes(' ') && words(name).includes(words(family))
    return hasFamily ? name : join(name, middle, family)
  }
  // Beside a first name, a single other word is the family name.
  return given && given !== name && !name.includes(' ') ? join(given, middle, name) : name
}

/** With spaces around it, so that `includes` finds only whole words. */
function words(text: string) {
  return ` ${text.toLowerCase().replaceAll(',', '')} `
}

function join(...parts: readonly (string | undefined)[]) {
  return parts.filter(Boolean).join(' ')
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
