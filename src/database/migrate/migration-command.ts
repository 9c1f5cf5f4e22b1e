import { commandTarget } from '../../core/contracts/command-target.ts'
import { shellQuote } from '../../core/text.ts'
import type { Namespace } from '../namespace.ts'

/**
 * The command for this namespace, ready to paste: `npx --no-install millrace migrate up --schema
 * app`. With `--no-install`, because otherwise npx would fetch any package of that name from a
 * registry if ours is not installed.
 */
export function migrationCommand(namespace: Namespace, args: string): string {
  return millraceCommand(namespace, `migrate ${args}`)
}

export function millraceCommand(
  namespace: Pick<Namespace, 'schema' | 'prefix' | 'member'>,
  args: string,
): string {
  return `npx --no-install millrace ${args}${namespaceFlags(namespace)}`
}

/** The command that continues the refused jobs of a kind. */
export function continueCommand(
  namespace: Pick<Namespace, 'schema' | 'prefix' | 'member'>,
  kind: string,
): string {
  const filter = `${flag('--kind', kind)} --waiting refused`
  return millraceCommand(namespace, `jobs reschedule ${filter} --delay 0s`)
}

/** The options that select this namespace, each after a space. Empty for the default one. */
export function namespaceFlags(namespace: Pick<Namespace, 'schema' | 'prefix' | 'member'>): string {
  // A schema would not say which database it is in.
  if (namespace.member !== undefined) {
    const { fleet } = commandTarget
    const module = fleet === undefined ? '--fleet <module>' : flag('--fleet', fleet)
    return ` ${module} ${flag('--member', namespace.member)}`
  }
  const flags = [
    namespace.schema === 'millrace' ? '' : ` ${flag('--schema', namespace.schema)}`,
    namespace.prefix === '' ? '' : ` ${flag('--prefix', namespace.prefix)}`,
  ]
  return flags.join('')
}

/**
 * The command that installs the release that applied a migration. It installs a file, as `npm pack`
 * names it: a registry could return a package that a stranger published under this name.
 */
export function installCommand(release: string | null): string {
  return release !== null && VERSION.test(release)
    ? `npm install ./millrace-${release}.tgz`
    : 'npm ci'
}

const VERSION = /^\d+\.\d+\.\d+(?:-[\w.-]+)?$/

/**
 * An option with its value. A value that begins with a dash needs `=`, or it would be read as
 * another option.
 */
export function flag(name: string, value: string): string {
  return `${name}${value.startsWith('-') ? '=' : ' '}${shellQuote(value)}`
}
