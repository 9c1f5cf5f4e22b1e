import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { RELEASE } from '../../../src/core/packed-release.ts'
import { LAST_RELEASE } from '../../../src/database/last-release.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'

// Databases store these checksums, and open() rejects a difference. Add a row for each release, and never change one.
const RELEASES = [
  { release: '0.1.0', newest: 21, hash: 'b66cb011c2f95aec' },
  { release: '0.2.0', newest: 45, hash: '3822cbba6bc44fa1' },
  { release: '0.3.0', newest: 71, hash: '5498a9e697f6ffe8' },
  { release: '0.4.0', newest: 77, hash: '6446073177a1fa53' },
  { release: '0.5.0', newest: 80, hash: 'c7a54dcdac2e122e' },
  { release: '0.6.0', newest: 83, hash: '47287683bc2d72a9' },
  { release: '0.7.0', newest: 86, hash: '0a71d51610b06a20' },
  { release: '0.8.0', newest: 96, hash: '5e6ef7d2b0263fa4' },
]

test.each(RELEASES)(
  'the migrations of release $release are unchanged',
  async ({ newest, hash }) => {
    const checksums = (await releasedMigrations()).slice(0, newest).map(({ checksum }) => checksum)
    expect(createHash('sha256').update(checksums.join()).digest('hex').slice(0, 16)).toBe(hash)
  },
)

test('every migration since the last release is compatible from that release, and no earlier one', async () => {
  const { version, newestMigration } = LAST_RELEASE
  expect(RELEASES.at(-1)).toMatchObject({ release: version, newest: newestMigration })
  const unreleased = (await releasedMigrations()).slice(newestMigration)
  const others = unreleased.filter(({ compatibleFrom }) => compatibleFrom !== newestMigration)
  expect(others.map(({ name }) => name)).toEqual([])
})

// Without one, the start check would not refuse the release before the last.
test('a new release has at least one migration', async () => {
  const isNew = RELEASE !== LAST_RELEASE.version
  const required = LAST_RELEASE.newestMigration + (isNew ? 1 : 0)
  expect((await releasedMigrations()).length).toBeGreaterThanOrEqual(required)
})
