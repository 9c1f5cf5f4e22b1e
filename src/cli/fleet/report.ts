import { formatCount } from '../../core/format/quantities.ts'
import { shellQuote } from '../../core/text.ts'
import type { ResolvedMember } from '../../fleet/members.ts'
import { EXIT_NEGATIVE, EXIT_OK } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { bold, describeError, oneLine } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import type { Outcome } from './visit-members.ts'

export interface Report {
  readonly json: { readonly ok: boolean; readonly members: readonly unknown[] }
  readonly text: string
}

export interface ResultFormat<T> {
  readonly isOk: (result: T) => boolean
  /** Empty if there is nothing to say about the member. */
  readonly text: (result: T) => string
  /** With them, texts that differ only in their member and schema are printed once. */
  readonly generalize?: readonly ResolvedMember[]
}

/** Failures come last, where a terminal still shows them. */
export function createReport<T>(
  outcomes: readonly Outcome<T>[],
  { isOk, text, generalize = [] }: ResultFormat<T>,
): Report {
  const members = outcomes.map(({ member, ...each }) =>
    'error' in each
      ? { member, ok: false, error: describeError(each.error) }
      : { member, ok: isOk(each.result), result: each.result },
  )
  const texts = members
    .toSorted((one, other) => Number(other.ok) - Number(one.ok))
    .map(({ member, error, result }) => ({
      name: member,
      text: error === undefined ? text(result) : oneLine(`${error.code}: ${error.message}`),
    }))
  const byName = new Map(generalize.map((member) => [member.name, member]))
  const merged = [
    ...Map.groupBy(texts, (each) => forAnyMember(each.text, byName.get(each.name))),
  ].flatMap(([general, group]) =>
    group.length === 1 ? group : group.map(({ name }) => ({ name, text: general })),
  )
  const failed = members.filter(({ ok }) => !ok).map(({ member }) => member)
  const failures = failed.length === 0 ? '' : `, ${failed.length} failed (${namesText(failed)})`
  const summary = `${formatCount(members.length, 'member')}: ${members.length - failed.length} ok${failures}`
  return {
    json: { ok: failed.length === 0, members },
    text: [...sections(merged), summary].join('\n'),
  }
}

const isUp = (before: string): boolean =>
  before.split('--no-install millrace ').at(-1)?.startsWith('migrate up') === true

/** `migrate up` can run for the whole fleet. Other commands need one member. */
function forAnyMember(text: string, member: ResolvedMember | undefined): string {
  if (member === undefined) return text
  const option = ` --member${member.name.startsWith('-') ? '=' : ' '}${shellQuote(member.name)}`
  const [first = '', ...rest] = text.split(option)
  return rest
    .reduce((before, after) => `${before}${isUp(before) ? '' : ' --member <name>'}${after}`, first)
    .replaceAll(`schema "${member.schema}"`, 'schema <schema>')
    .replaceAll(`"${member.schema}.`, '"<schema>.')
    .replaceAll(`function ${member.schema}.`, 'function <schema>.')
}

export function printReport({ json, text }: Report, output: Output): ExitCode {
  output.document(json, () => text)
  return json.ok ? EXIT_OK : EXIT_NEGATIVE
}

/** Each distinct text once, below the names that it applies to. */
export function sections(
  texts: readonly { readonly name: string; readonly text: string }[],
): readonly string[] {
  return [...Map.groupBy(texts, ({ text }) => text)]
    .filter(([text]) => text !== '')
    .map(
      ([text, group]) =>
        `${bold(namesText(group.map(({ name }) => name)))}\n${text.replaceAll(/^/gm, '  ')}`,
    )
}

const MAX_NAMES = 8

export function namesText(names: readonly string[]): string {
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : ''
  return oneLine(names.slice(0, MAX_NAMES).join(', ')) + more
}
