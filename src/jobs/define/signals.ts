import { checkName } from '../../core/names.ts'
import { isSchema } from '../../core/schema.ts'
import type { MustStoreJson, Schema } from '../../core/schema.ts'
import { InvalidNameError, InvalidOptionError } from '../../errors.ts'

/** The signals of a kind: a map from each name to the schema of its data. */
export type Signals = Readonly<Record<string, Schema>>

/** The type of the `signals` option of `defineJob`. */
export type DeclaredSignals<Sigs extends Signals> = {
  readonly [N in keyof Sigs]: N extends `${string}:${string}`
    ? 'a signal name has no colon'
    : Sigs[N] & MustStoreJson<Sigs[N], 'the data of a signal'>
}

/** Checks the option `signals`. Throws `InvalidOptionError` or `InvalidNameError`. */
export function readSignals(value: unknown = {}): ReadonlyMap<string, Schema> {
  if (typeof value !== 'object' || value === null || Symbol.iterator in value || isSchema(value)) {
    throw new InvalidOptionError('signals', value, NOT_AN_OBJECT)
  }
  const signals = new Map<string, Schema>()
  for (const [name, schema] of Object.entries(value)) {
    if (checkName('signal name', name).includes(':')) {
      throw new InvalidNameError('signal name', name, HAS_COLON)
    }
    if (!isSchema(schema)) throw new InvalidOptionError(`signals.${name}`, schema, NOT_A_SCHEMA)
    signals.set(name, schema)
  }
  return signals
}

/** The schema of a signal, whose name may have a suffix. Throws if the kind does not declare it. */
export function signalSchema(
  kind: { readonly name: string; readonly signals: ReadonlyMap<string, Schema> },
  name: unknown,
): Schema {
  const [base = ''] = checkName('signal name', name).split(':')
  const schema = kind.signals.get(base)
  if (schema !== undefined) return schema
  const names = [...kind.signals.keys()].join(', ')
  throw new InvalidOptionError(
    'name',
    name,
    `the kind "${kind.name}" has ${names === '' ? 'no signals' : `only these signals: ${names}`}. Declare it with \`signals\` in defineJob().`,
  )
}

const NOT_AN_OBJECT = 'pass a schema for each name, such as { approved: typed<{ by: string }>() }.'
const HAS_COLON =
  'a colon separates the name of a signal from its suffix. Declare only the part before it.'
const NOT_A_SCHEMA =
  'it is not a Standard Schema. Pass a schema from zod, valibot or arktype, or typed<T>().'
