// What distributed namespaces need from the migrations. These tests also run where Citus is not installed.
import { expect, test } from 'vitest'
import {
  definitionsOf,
  splitStatements,
} from '../../../src/database/citus/distributed/definitions.ts'
import { DISTRIBUTION_MIGRATION } from '../../../src/database/citus/distributed/mark.ts'
import { PATCHES, patchFunction } from '../../../src/database/citus/distributed/storage-sql.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { expectedCatalogue } from '../../../src/database/verify/catalogue.ts'

const released = await releasedMigrations()
const functions = definitionsOf('function', released)

// Sequences differ between nodes, a move needs logged tables with keys, and a block mixes DDL with DML.
const UNSUPPORTED =
  /^(?:do|alter function|create sequence|create unlogged)\b|^(?:create|alter) table\b.*(?:as identity|serial|unlogged|rename to)\b|^create table(?!.*primary key)/s

test('later migrations use only what works on shards', () => {
  const unsupported = released.filter(({ sql }) =>
    splitStatements(sql).some((each) => UNSUPPORTED.test(each)),
  )
  expect(unsupported.map(({ id }) => id)).toEqual(expect.arrayContaining([1, 59, 60]))
  expect(unsupported.filter(({ id }) => id > DISTRIBUTION_MIGRATION)).toEqual([])
})

test('the definition of every function is found, and none is overloaded', () => {
  const expected = expectedCatalogue().filter(({ what }) => what === 'function')
  expect([...functions.keys()].toSorted()).toEqual(expected.map(({ name }) => name).toSorted())
})

test.each(Object.entries(PATCHES))(
  'the patches of %s apply, and fail if one place is reworded',
  (name, patches) => {
    const text = functions.get(name) ?? ''
    for (const [original, replacement] of patches) {
      expect(patchFunction(name, text)).toContain(replacement)
      const reworded = text.replace(original, original.toUpperCase())
      expect(() => patchFunction(name, reworded)).toThrow('Update PATCHES')
    }
  },
)
