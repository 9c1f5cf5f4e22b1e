import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, parseCsv } from '../src/csv.ts'
import { Person } from '../src/jobs.ts'

const CSV = 'Name,Email\nZoë O’Neil,zoe@example.org\n'

const readable = {
  'UTF-8': CSV,
  'a byte order mark': `\uFEFF${CSV}`,
  'UTF-16LE': Buffer.from(`\uFEFF${CSV}`, 'utf16le'),
  'UTF-16BE': Buffer.from(`\uFEFF${CSV}`, 'utf16le').swap16(),
  'mixed line endings': CSV.replace('\n', '\r\n'),
  semicolons: CSV.replaceAll(',', ';'),
  'tabs and other columns': 'Phone\t"E-Mail"\tCity\tNAME\n\tzoe@example.org\t\tZoë O’Neil',
  'a wrapped heading': `Name,"Phone\n(or email, fax)",Email\nZoë O’Neil,1,zoe@example.org`,
  'similar headings': 'name,email,Name,Email?,Рабочий email\nZoë O’Neil,zoe@example.org,a,b,c',
  'a title and empty rows': `"My" contacts; May\n\n${CSV},\n`,
  "Google's headings":
    'First Name,Middle Name,Last Name,Phonetic First Name,E-mail 1 - Label,E-mail 1 - Value,E-mail 2 - Value\n' +
    'Zoë,,O’Neil,Zo-ee,* Work,zoe@example.org ::: z@example.org,home@example.org',
  "Mailchimp's headings":
    '"Email Address","First Name","Last Name",Address,OPTIN_TIME\nzoe@example.org,Zoë,O’Neil,,',
  'a full name beside its parts':
    'First Name,Email Address,Name,Email\nZoë,old@example.org,Zoë O’Neil,zoe@example.org',
  'a short row': CSV.replace('Email', 'Email,Phone,City'),
}
for (const [title, file] of Object.entries(readable)) {
  void test(`a file with ${title} is read`, () => {
    const people = Person.array().parse(parseCsv(decode(Buffer.from(file)) ?? ''))
    assert.deepEqual(people, [{ name: 'Zoë O’Neil', email: 'zoe@example.org' }])
  })
}

void test('a file in another charset is read only if its type declares that', () => {
  const bytes = Buffer.from(CSV.replace('’', '\x92'), 'latin1')
  assert.equal(decode(bytes, 'text/csv; charset="Windows-1252"'), CSV)
  assert.equal(decode(bytes, 'text/csv'), undefined)
  assert.equal(decode(bytes, 'text/csv; charset=unknown'), undefined)
  assert.equal(decode(Buffer.concat([Buffer.from(CSV), Buffer.from('é', 'latin1')])), undefined)
  assert.equal(decode(Buffer.from('Name,Email', 'utf16le')), undefined)
})

const names = {
  'First Name,Surname': 'Ana,Roe',
  'Forename,Last Name': 'Ana,Roe',
  'Family Name,Given Name': 'Roe,Ana',
  'First,Last': 'Ana,Roe',
  'Name,Surname': 'Ana,Roe',
  'Name,Last Name': 'Ana Roe,Roe',
  'Name,First Name': 'Roe,Ana',
  'Name,Nickname,Company Name': 'Ana Roe,Annie,Mill Ltd',
  'Name,Given Name,Family Name': 'Ana Roe,Annie,Roe',
  'Name,Surname,Full Name': 'Ana,Roe,Ana Roe',
}
for (const [header, cells] of Object.entries(names)) {
  void test(`the whole name is read from ${header}`, () => {
    const rows = parseCsv(`${header},Email\n${cells},ana@example.org`)
    assert.deepEqual(rows, [{ name: 'Ana Roe', email: 'ana@example.org' }])
  })
}

void test('a row that ends before its address is invalid, and the others are read', () => {
  const rows = parseCsv('Name,City,Email\nJo,Oslo\nKim,Rome,kim@example.org')
  const people = rows.map((row) => Person.safeParse(row).data)
  assert.deepEqual(people, [undefined, { name: 'Kim', email: 'kim@example.org' }])
})

void test('the error for an unreadable file names the cause', () => {
  assert.throws(() => parseCsv('Ada,ada@example.org'), /need a header/)
  assert.throws(() => parseCsv('Initials,Surname,Email'), /one Name or First Name column/)
  assert.throws(() => parseCsv('Name,Email,Email'), /one Email column/)
  assert.throws(() => parseCsv('First Name,First Name,Email'), /one Name or First Name column/)
  assert.throws(() => parseCsv('Name,Email\nada@example.org,Ada'), /valid email address/)
  assert.throws(() => parseCsv('Title\nEmail,Name\njo@example.org,Doe, Jo'), /got 3 on line 3/)
})
