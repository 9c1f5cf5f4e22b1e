// Reads the declarations in dist with TypeDoc. It finds the symbols, their members and their comments.
// Signatures are taken as they are written, because TypeDoc's expanded types are hard to read.
import { join, posix } from 'node:path'
import { Application, Converter, ReferenceReflection, ReflectionKind } from 'typedoc'
import { manifest, repository, siteFolder } from '../files.mjs'

/** @import { DeclarationReflection, Reflection, TypeScript as ts } from 'typedoc' */
/**
 * @typedef {object} ApiSymbol
 * @property {string} name
 * @property {DeclarationReflection} reflection
 * @property {string} page Its path on the site.
 * @property {string} file Its declaration file, relative to dist.
 * @property {string[]} exportedBy The entry points. Empty for a type that is only referenced.
 *
 * @typedef {Awaited<ReturnType<typeof readModel>>} Model
 */

const ENTRY_POINTS = Object.entries(manifest.exports).flatMap(([subpath, { import: files }]) =>
  files === undefined ? [] : [{ name: posix.join(manifest.name, subpath), types: files.types }],
)

export async function readModel() {
  const app = await Application.bootstrapWithPlugins({
    options: join(siteFolder, 'api', 'typedoc.json'),
    entryPoints: ENTRY_POINTS.map(({ types }) => join(repository, types).replaceAll('\\', '/')),
  })
  const { converter } = app
  /** @type {Map<Reflection, ts.Node>} */
  const nodes = new Map()
  /** @type {Set<Reflection>} */
  const exported = new Set()
  converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    const symbol = context.getSymbolFromReflection(reflection)
    const node = symbol?.declarations?.[0]
    // A property of a mapped type points to its origin, which has another type.
    if (
      node !== undefined &&
      !(symbol && 'links' in symbol && 'mappedType' in Object(symbol.links))
    ) {
      nodes.set(reflection, node)
    }
  })
  converter.on(Converter.EVENT_CREATE_SIGNATURE, (_context, reflection, node) => {
    if (node !== undefined) nodes.set(reflection, node)
  })
  // This runs before the plugin adds the types that are referenced but not exported.
  converter.on(
    Converter.EVENT_RESOLVE_BEGIN,
    ({ project }) => Object.values(project.reflections).forEach((each) => exported.add(each)),
    Infinity,
  )
  const project = await app.convert()
  if (project === undefined) throw new Error('TypeDoc could not read the declarations in dist.')

  /** @type {Map<Reflection, ApiSymbol>} */
  const symbols = new Map()
  const pages = new Set()
  const entryPoints = ENTRY_POINTS.map(({ name, types }) => {
    const module = project.children?.find((each) => fileOf(each) === types.replace('./dist/', ''))
    if (module === undefined) throw new Error(`TypeDoc found no module for ${name}.`)
    const summary = module.comment?.summary
    if (summary === undefined) throw new Error(`Add a @packageDocumentation comment to ${name}.`)
    const folder = `api/${posix.basename(name)}`
    const children = (module.children ?? []).toSorted(
      (a, b) => Number(isType(a)) - Number(isType(b)),
    )
    const members = children.map((child) => {
      const origin =
        child instanceof ReferenceReflection && symbols.get(child.getTargetReflectionDeep())
      const symbol = origin || add(child, folder)
      if (exported.has(child)) symbol.exportedBy.push(name)
      return symbol
    })
    return { name, folder, summary, symbols: members }
  })
  return { entryPoints, symbols, nodes }

  /**
   * @param {DeclarationReflection} reflection
   * @param {string} folder
   */
  function add(reflection, folder) {
    // `dashboard` and `Dashboard` would be one file on macOS and Windows.
    let page = `${folder}/${reflection.name}`
    while (pages.has(page.toLowerCase())) page += '-type'
    pages.add(page.toLowerCase())
    /** @type {ApiSymbol} */
    const symbol = {
      name: reflection.name,
      reflection,
      page: `${page}.md`,
      file: fileOf(reflection),
      exportedBy: [],
    }
    symbols.set(reflection, symbol)
    return symbol
  }

  /** @param {Reflection} reflection */
  function fileOf(reflection) {
    return (
      nodes
        .get(reflection)
        ?.getSourceFile()
        .fileName.replace(/.*\/dist\//, '') ?? ''
    )
  }
}

/** @param {Reflection} reflection */
export function isType(reflection) {
  return reflection.kindOf([ReflectionKind.Interface, ReflectionKind.TypeAlias])
}
