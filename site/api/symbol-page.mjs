// The page of one function, class, interface or type.
import { format } from 'oxfmt'
import { ReflectionKind, TypeScript as ts } from 'typedoc'
import { frontMatter } from '../pages.mjs'
import { isType } from './model.mjs'
import { ESSENTIALS } from './topics.mjs'

/** @import { Comment, CommentDisplayPart, DeclarationReflection, Reflection } from 'typedoc' */
/** @import { ApiSymbol, Model } from './model.mjs' */

/** A short list of members keeps the order of the source. A long one is alphabetical. */
const MAX_UNSORTED_MEMBERS = 20

/**
 * @param {ApiSymbol} symbol
 * @param {Model} model
 */
export async function symbolPage(symbol, model) {
  const { name, reflection, exportedBy } = symbol
  const kind = ReflectionKind.singularString(reflection.kind).replace(' Alias', '')
  const origin =
    exportedBy.length === 0
      ? 'that is not exported. Other declarations refer to it.'
      : `exported by ${exportedBy.map((entryPoint) => `\`${entryPoint}\``).join(' and ')}`
  const blocks = [`# ${name}`, `<div class="origin">\n\n${kind} ${origin}\n\n</div>`]

  const hasMembers = reflection.kindOf([ReflectionKind.Interface, ReflectionKind.Class])
  const members = hasMembers ? (reflection.children ?? []).filter(isShown) : []
  if (members.length > MAX_UNSORTED_MEMBERS)
    members.sort((a, b) => a.name.localeCompare(b.name, 'en'))
  if (isType(reflection) || hasMembers) {
    blocks.push(prose(reflection.comment), await code(reflection))
    for (const call of reflection.signatures ?? [])
      blocks.push(await code(call), prose(call.comment))
  } else {
    // The signatures of generic functions are long, so the example comes first.
    const overloads = reflection.signatures ?? [reflection]
    blocks.push(...new Set(overloads.map(({ comment }) => prose(comment))), '## Signature')
    blocks.push(...(await Promise.all(overloads.map(code))))
  }
  for (const member of members) {
    blocks.push(`## ${member.name}`)
    const overloads = member.signatures ?? [member.getSignature ?? member]
    const texts = overloads.map(({ comment }) => prose(comment ?? member.comment))
    for (const [index, overload] of overloads.entries()) {
      // An overload without a comment repeats the previous one.
      blocks.push(
        await code(overload),
        texts[index] === texts[index - 1] ? '' : (texts[index] ?? ''),
      )
    }
  }
  return `${frontMatter({ prev: false, next: false })}${blocks.join('\n\n')}\n`

  /** @param {DeclarationReflection} member */
  function isShown(member) {
    if (member.name.startsWith('~') || member.flags.isPrivate) return false
    if (member.kindOf(ReflectionKind.Constructor)) {
      return member.signatures?.some(
        (each) => model.nodes.get(each)?.parent === model.nodes.get(reflection),
      )
    }
    return member.inheritedFrom === undefined || ESSENTIALS.includes(name)
  }

  /** @param {Comment | undefined} comment */
  function prose(comment) {
    if (comment === undefined) return ''
    const tags = comment.blockTags.map(({ tag, content }) =>
      tag === '@example'
        ? content.map(({ text }) => text).join('')
        : `**${tag.charAt(1).toUpperCase()}${tag.slice(2)}:** ${inline(content, model)}`,
    )
    return [inline(comment.summary, model, symbol), ...tags].join('\n\n')
  }

  /**
   * A block of code. Its info string lists the types to link, as `Name=page`: see ../markdown.mjs.
   *
   * @param {Reflection} declared
   */
  async function code(declared) {
    const text = await declarationText(declared, model.nodes.get(declared))
    const parameters = new Set(
      [declared, reflection]
        .flatMap((each) =>
          each.isDeclaration() || each.isSignature() ? (each.typeParameters ?? []) : [],
        )
        .map((each) => each.name),
    )
    const links = [...new Set(text.match(/\b[A-Z]\w+/g))].flatMap((word) => {
      const target = word === name || parameters.has(word) ? undefined : find(word, model, symbol)
      return target === undefined ? [] : [`${word}=${target.page.replace(/\.md$/, '.html')}`]
    })
    return `\`\`\`ts declaration ${links.join(' ')}\n${text}\n\`\`\``
  }
}

/**
 * The Markdown of a comment. Code that names an exported symbol becomes a link.
 *
 * @param {readonly CommentDisplayPart[]} parts
 * @param {Model} model
 * @param {ApiSymbol} [self]
 */
export function inline(parts, model, self) {
  return parts
    .map(({ kind, text }) => {
      if (kind === 'text') return text.replaceAll('<', '&lt;')
      const code = kind === 'inline-tag' ? `\`${text}\`` : text
      // Short lower-case words, such as `open`, are more often states or options than functions.
      const target = /[A-Z]/.test(code) ? find(code.slice(1, -1), model, self) : undefined
      return target === undefined || target === self ? code : `[${code}](/${target.page})`
    })
    .join('')
}

/**
 * The symbol with a name. Of several, the one from the same file wins, then the first exported one.
 *
 * @param {string} name
 * @param {Model} model
 * @param {ApiSymbol} [from]
 */
function find(name, model, from) {
  const named = [...model.symbols.values()].filter((each) => each.name === name)
  return (
    named.find(({ file }) => file === from?.file) ??
    named.find(({ exportedBy }) => exportedBy.length > 0) ??
    named[0]
  )
}

/**
 * @param {Reflection} reflection
 * @param {ts.Node | undefined} node
 */
async function declarationText(reflection, node) {
  if (node === undefined) {
    const type = reflection.isDeclaration()
      ? reflection.type?.toString().replaceAll(/NonNullable<([^<>]+) \| undefined>/g, '$1')
      : undefined
    return formatMember(`${reflection.name}${reflection.flags.isOptional ? '?' : ''}: ${type}`)
  }
  const text = node.getText().replace(/^(?:export )?(?:declare )?/, '')
  if (ts.isInterfaceDeclaration(node) || ts.isClassDeclaration(node)) {
    const head = text.slice(0, text.length - (node.end - node.members.pos))
    return (await formatCode(`${head}}`)).replace(/\s*\{\}$/, '')
  }
  if (ts.isVariableDeclaration(node)) return formatCode(`const ${text}`, 'declare ')
  if (ts.isFunctionDeclaration(node) || ts.isTypeAliasDeclaration(node)) return formatCode(text)
  // `| undefined` on an optional property only serves `exactOptionalPropertyTypes`.
  return formatMember(reflection.flags.isOptional ? text.replace(/ \| undefined;$/, '') : text)
}

/** @param {string} text */
async function formatMember(text) {
  // A class cannot have a call signature.
  const container = text.startsWith('(') ? 'interface' : 'class'
  const lines = (await formatCode(`${container} C {\n${text}\n}`, 'declare ')).split('\n')
  return lines.slice(1, -1).join('\n').replaceAll(/^ {2}/gm, '')
}

/**
 * @param {string} text
 * @param {string} [prefix] Makes the text valid, and is removed from the result.
 */
async function formatCode(text, prefix = '') {
  const source = prefix + text.replaceAll(/import\("[^"]+"\)\./g, '')
  const { code, errors } = await format('api.d.ts', source, {
    printWidth: 76,
    semi: false,
    singleQuote: true,
  })
  if (errors.length > 0) throw new Error(`Cannot format this declaration: ${source}`)
  return code.slice(prefix.length).trimEnd()
}
