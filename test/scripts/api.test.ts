import { spawnSync } from 'node:child_process'
import type { SpawnSyncReturns } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'

const SCRIPT = fileURLToPath(new URL('../../scripts/api.mjs', import.meta.url))
const FILES = {
  'package.json': JSON.stringify({
    name: 'shop',
    exports: {
      '.': { import: { types: './index.d.ts' } },
      './cart': { import: { types: './cart.d.ts' } },
      './package.json': './package.json',
    },
  }),
  'index.d.ts': `export { add as put } from './cart.js'; export type { Cart } from './cart.js';`,
  'cart.d.ts': `
    import type { Base, Item, MAX } from './item.js';
    export declare class Cart extends Base {}
    /** Adds an item. */
    export declare function add(item: Item): void;
    export declare function add(unused: typeof MAX): void;`,
  'item.d.ts': `
    declare const brand: unique symbol;
    export declare class Base {}
    export declare const MAX = 3;
    export declare const unused: number;
    export interface Item { [brand]: true; next?: Item }`,
}

let folder: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'millrace-api-'))
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(folder, name), text)
})
afterEach(() => rmSync(folder, { recursive: true }))

function api(...args: string[]): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, [SCRIPT, ...args], { encoding: 'utf8' })
}

function edit(name: string, from: string, to: string): void {
  const path = join(folder, name)
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll(from, to))
}

test('api.txt has the public types of this build', () => {
  const { status, stderr } = api('--check')
  expect(stderr).toBe('')
  expect(status).toBe(0)
})

test('every export, public method and option has a doc comment', { tags: ['slow'] }, () => {
  const { status, stderr } = api('--comments')
  expect(stderr).toBe('')
  expect(status).toBe(0)
})

test('each part of the API without a doc comment is named', { tags: ['slow'] }, () => {
  writeFileSync(
    join(folder, 'index.d.ts'),
    `interface Base { inherited(): void }
    /** A till. */
    export interface Till extends Base {
      total: number
      /** Pays all. */
      pay(): void
      // Not a doc comment.
      pay(cents: number): void
    }
    /** @example till() */
    export type TillOptions = { /** The name. */ name: string } & { currency: string };`,
  )
  const { status, stderr } = api('--comments', folder)
  expect(stderr.replaceAll(' has no doc comment', '').trimEnd().split('\n')).toEqual([
    'index.d.ts: Till.pay (signature 2)',
    'index.d.ts: TillOptions',
    'index.d.ts: TillOptions.currency',
    'cart.d.ts: Cart',
    'cart.d.ts: add (signature 2)',
    'index.d.ts: Base.inherited',
  ])
  expect(status).toBe(1)
})

test(
  'the snapshot has the exports of each entry and what they refer to, and nothing else',
  { tags: ['slow'] },
  () => {
    api(folder)
    expect(readFileSync(join(folder, 'api.txt'), 'utf8').split('\n\n').slice(1)).toEqual([
      '// shop as put, shop/cart\ndeclare function add(item: Item): void\ndeclare function add(unused: typeof MAX): void',
      'declare class Base {}',
      'declare const brand: unique symbol',
      '// shop (type only), shop/cart\ndeclare class Cart extends Base {}',
      'interface Item {\n  [brand]: true\n  next?: Item\n}',
      'declare const MAX = 3\n',
    ])
  },
)

test(
  'the check ignores comments and line endings, and fails if a referenced type changes',
  { tags: ['slow'] },
  () => {
    api(folder)
    edit('cart.d.ts', 'Adds an item.', 'Adds\n\none.')
    edit('api.txt', '\n', '\r\n')
    expect(api('--check', folder).status).toBe(0)

    edit('item.d.ts', 'next?', 'next')
    const { status, stderr } = api('--check', folder)
    expect(status).toBe(1)
    expect(stderr).toContain('npm run api')
  },
)

test.each([`export * from './item.js';`, `export type A = import('./item.js').Item;`])(
  'a statement that would hide types is an error: %s',
  (statement) => {
    writeFileSync(join(folder, 'index.d.ts'), statement)
    const { status, stderr } = api(folder)
    expect(status).toBe(1)
    expect(stderr).toContain(`needs named imports and exports, but got: ${statement}`)
  },
)
