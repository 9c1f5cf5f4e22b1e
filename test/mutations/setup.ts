// Replaces the text of one statement in a test process. Programs that import `dist` are not affected.
import { allStatements } from '../support/all-statements.ts'

const { file, name, text } = JSON.parse(process.env['MILLRACE_MUTANT'] ?? '')
const statement = (await allStatements(new RegExp(file))).find((each) => each.name === name)
if (statement === undefined) throw new Error(`there is no statement "${name}" in ${file}`)
Object.assign(statement, { text })
