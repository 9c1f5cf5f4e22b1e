import { Visitor, type ESTree } from 'vite'
import { parseSource, type ParsedSource } from './comments.ts'

/** The source texts of error classes. */
export interface ErrorSources {
  readonly errors: readonly string[]
  /** Those that handlers throw. */
  readonly controls: readonly string[]
}

/** `docs/reference/errors.md`: each error class with its code, its comment and its fields. */
export function errorsPage({ errors, controls }: ErrorSources): string {
  return `${HEAD}\n${sections(errors)}\n${TO_THROW}\n${sections(controls).replaceAll(/^## /gm, '### ')}`
}

function sections(sources: readonly string[]): string {
  const classes = sources.flatMap((source) => classesOf(parseSource('errors.ts', source)))
  return classes.map(section).join('\n')
}

const HEAD = `# Errors

The errors that Millrace throws extend \`MillraceError\`. The message quotes the invalid value and explains how to fix it. Each
class has a \`code\` that is stable across releases, and fields with the details:

\`\`\`ts
import { DatabaseError } from 'millrace'

try {
  await mill.enqueue(welcome, { userId: 7 })
} catch (error) {
  if (error instanceof DatabaseError && error.retryable) console.warn('The database is unavailable')
  else throw error
}
\`\`\`

\`instanceof\` works even if your application has two copies of the package. The \`millrace\` command prints the code before the
message.

\`npm run reference\` generates this page from the doc comments in the source.
`

const TO_THROW = `## Errors to throw in a handler

Throw one of these to control what happens to the job. They have no \`code\`.
`

interface ErrorClass {
  readonly name: string
  readonly comment: string
  readonly code: string | undefined
  readonly fields: readonly Field[]
}

interface Field {
  readonly name: string
  readonly type: string
  readonly comment: string
}

function section(error: ErrorClass): string {
  const title = error.code === undefined ? `## ${error.name}` : `## ${error.name} \`${error.code}\``
  const fields = error.fields.map(
    (field) =>
      `- \`${field.name}: ${field.type}\`${field.comment === '' ? '' : ` ${oneLine(field.comment)}`}`,
  )
  return [title, '', error.comment, ...(fields.length === 0 ? [] : ['', ...fields]), ''].join('\n')
}

function classesOf(parsed: ParsedSource): readonly ErrorClass[] {
  const found: ErrorClass[] = []
  new Visitor({
    ExportNamedDeclaration(node) {
      const { declaration } = node
      if (declaration?.type !== 'ClassDeclaration' || declaration.abstract === true) return
      const fields = declaration.body.body.flatMap((member) => fieldOf(parsed, member))
      found.push({
        name: declaration.id?.name ?? '',
        comment: parsed.commentAbove(node.start),
        code: fields.find((field) => field.name === 'code')?.type.replaceAll("'", ''),
        fields: fields.filter((field) => field.name !== 'code'),
      })
    },
  }).visit(parsed.program)
  return found
}

function fieldOf(parsed: ParsedSource, member: ESTree.ClassElement): readonly Field[] {
  if (member.type !== 'PropertyDefinition' || member.key.type !== 'Identifier') return []
  const typed = member.typeAnnotation?.typeAnnotation ?? member.value
  if (typed === null || typed === undefined) return []
  return [
    {
      name: member.key.name,
      type: oneLine(parsed.text.slice(typed.start, typed.end)),
      comment: parsed.commentAbove(member.start),
    },
  ]
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, ' ')
}
