import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob, open } from '../../../src/index.ts'

test(
  'an embedded directory is created, locked and opened again through a symbolic link',
  { tags: ['slow'] },
  async () => {
    const root = mkdtempSync(join(tmpdir(), 'millrace-link-'))
    onTestFinished(() => rmSync(root, { recursive: true }))
    const [shared, link] = [join(root, 'shared'), join(root, 'data')]
    mkdirSync(shared)
    symlinkSync(shared, link)

    const first = await open(link)
    const { id } = await first.enqueue(defineJob('mail'))
    await expect(open(shared)).rejects.toThrow('has this embedded database open')
    await first.close()

    await using second = await open(link)
    expect(await second.jobs.get(id)).toMatchObject({ state: 'pending' })
  },
)
