import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { docsFolder, referencePages } from './reference/pages.ts'

for (const [name, text] of await referencePages()) {
  writeFileSync(join(docsFolder, name), text)
  process.stdout.write(`docs/${name}\n`)
}
