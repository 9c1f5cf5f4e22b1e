import { posix } from 'node:path'
import type { SourceFile } from './source-file.ts'

/**
 * The layer rules as a pure function from files to violation messages. The table itself is in
 * `test/architecture.test.ts`.
 */
export type LayerTable = Readonly<Record<string, Layer>>

export interface Layer {
  /** What it may import besides itself and `errors.ts`. */
  readonly from: readonly string[]
  /** Of these, types only. */
  readonly typesFrom?: readonly string[]
}

export function architectureViolations(
  files: readonly SourceFile[],
  table: LayerTable,
): readonly string[] {
  return [
    ...files.flatMap((file) => fileViolations(file)),
    ...files.flatMap((file) => layerViolations(file, table)),
  ]
}

/** The name in the table of the layer a file belongs to: its top folder, or the top file itself. */
export function layerOf(path: string): string {
  const [first] = path.split('/')
  return first ?? path
}

const VAGUE_NAMES = new Set([
  'utils',
  'util',
  'helpers',
  'common',
  'lib',
  'types',
  'manager',
  'misc',
])
const MAY_READ_CLOCKS = new Set(['core/time/clock.ts', 'core/id.ts'])
const SUBPATHS = new Set(['testing', 'dashboard', 'metrics', 'otel', 'nestjs'])
const ENTRY_POINTS = new Set(['index.ts', 'define.ts'])

function fileViolations(file: SourceFile): readonly string[] {
  const violations: string[] = []
  const segments = file.path.split('/')
  for (const segment of segments) {
    const name = segment.replace(/\.ts$/, '')
    if (VAGUE_NAMES.has(name))
      violations.push(`${file.path}: "${name}" is too vague; name it after what it contains`)
  }
  if (file.isBarrel && !ENTRY_POINTS.has(entryPointName(segments))) {
    violations.push(`${file.path} only re-exports: import from the files themselves`)
  }
  for (const call of file.calls) {
    if (!MAY_READ_CLOCKS.has(file.path)) {
      violations.push(`${file.path} uses ${call}: clock and randomness are arguments`)
    }
  }
  return violations
}

/** The index of a public subpath (`testing/index.ts`) is an entry point as well. */
function entryPointName(segments: readonly string[]): string {
  const [folder, file] = segments
  const isSubpath = segments.length === 2 && SUBPATHS.has(folder ?? '')
  return isSubpath ? (file ?? '') : segments.join('/')
}

function layerViolations(file: SourceFile, table: LayerTable): readonly string[] {
  const own = layerOf(file.path)
  const layer = table[own]
  if (layer === undefined) return [`${file.path}: no row for "${own}" in the layer table`]
  const violations: string[] = []
  for (const { specifier, isType } of file.imports) {
    const target = targetOf(file.path, specifier)
    if (target === undefined) continue
    const other = layerOf(target)
    const isAllowed =
      other === own ||
      other === 'errors.ts' ||
      layer.from.includes(other) ||
      (isType && layer.typesFrom?.includes(other) === true)
    if (!isAllowed)
      violations.push(`${file.path} imports ${target}: ${own} may not import ${other}`)
  }
  return violations
}

/** The file in `src` that a relative import refers to, or undefined for a package. */
function targetOf(path: string, specifier: string): string | undefined {
  if (!specifier.startsWith('.')) return undefined
  return posix.normalize(posix.join(posix.dirname(path), specifier))
}
