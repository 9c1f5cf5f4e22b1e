import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'

// The lock file names all dependencies, so these tests need no network.

interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>
  readonly devDependencies: Readonly<Record<string, string>>
  readonly scripts: Readonly<Record<string, string>>
}

interface Locked {
  readonly version?: string
  readonly resolved?: string
  readonly integrity?: string
  readonly dev?: boolean
  readonly devOptional?: boolean
  readonly link?: boolean
  readonly hasInstallScript?: boolean
}

const manifest: Manifest = JSON.parse(read('package.json'))
const lowest: Manifest = JSON.parse(read('test/lowest/package.json'))
const lock: { readonly packages: Readonly<Record<string, Locked>> } = JSON.parse(
  read('package-lock.json'),
)
const all = Object.entries(lock.packages).filter(([path]) => path !== '')
const runtime = all.filter(([, { dev, devOptional }]) => dev !== true && devOptional !== true)

test('the dependencies of Millrace run no scripts when they are installed', () => {
  expect(runtime.length).toBeGreaterThan(Object.keys(manifest.dependencies).length)
  expect(runtime.filter(([, { hasInstallScript }]) => hasInstallScript === true)).toEqual([])
  // The lock file knows of such scripts at all, or the test could not fail.
  expect(all.some(([, { hasInstallScript }]) => hasInstallScript === true)).toBe(true)
})

// `prepare` is for clones: npm runs it there, and for a dependency from git, which has no dist yet.
test('Millrace itself runs no scripts when it is installed', () => {
  const atInstall = new Set(['preinstall', 'install', 'postinstall'])
  expect(Object.keys(manifest.scripts).filter((name) => atInstall.has(name))).toEqual([])
})

test('Millrace does not get another dependency by accident', () => {
  expect(runtime.length).toBeLessThanOrEqual(39)
})

describe('every installed package is the one that was reviewed:', () => {
  test.each(Object.entries(manifest.devDependencies))(
    '%s has an exact version',
    (_name, version) => {
      expect(version).toMatch(/^(?:npm:[@\w/.-]+@)?\d+\.\d+\.\d+(?:-[\w.]+)?$/)
    },
  )

  test('fs-native-extensions is pinned, because Millrace loads its binary by path on Alpine', () => {
    expect(manifest.dependencies['fs-native-extensions']).toBe('1.6.0')
  })

  // An application that has one of them itself gets no second copy. `npm run matrix` tests the lowest.
  test.each(
    Object.entries(manifest.dependencies).filter(([name]) => name !== 'fs-native-extensions'),
  )(
    '%s, which applications may also use, has a range from the lowest tested version',
    (name, range) => {
      expect(range).toBe(lowest.dependencies[name]?.replace(/[\d.]+$/, '^$&'))
    },
  )

  test('each has a hash in the lock file, and none comes from git or a path', () => {
    const odd = all.filter(
      ([, { integrity, resolved, link }]) =>
        link === true ||
        integrity?.startsWith('sha512-') !== true ||
        !(resolved ?? 'https://').startsWith('https://'),
    )
    expect(odd.map(([path]) => path)).toEqual([])
  })
})

// The name is not registered, so a registry might one day return a stranger's package.
test('no error, help text or page tells users to install Millrace from a registry by its name', () => {
  const texts = [
    'README.md',
    'CONTRIBUTING.md',
    'ARCHITECTURE.md',
    ...files('src'),
    ...files('docs'),
  ]
  const advice = texts.flatMap((path) =>
    [...read(path).matchAll(FETCHED)].map(([found]) => `${path}: ${found}`),
  )

  expect(advice).toEqual([])
  expect('npx millrace work').toMatch(FETCHED)
  expect('npm install millrace@1.0.0').toMatch(FETCHED)
  expect('npx --no-install millrace work').not.toMatch(FETCHED)
})

const FETCHED =
  /(?:npx|npm (?:install|i|add|exec)|pnpm (?:add|dlx)|yarn (?:add|dlx)|bunx?)(?: (?!--no-install)-[\w-]+)* millrace\b/g

function files(folder: string): readonly string[] {
  const all = readdirSync(new URL(`../../${folder}`, import.meta.url), { recursive: true })
  return all
    .map((name) => `${folder}/${String(name)}`)
    .filter((name) => /\.(?:tsx?|md|sql)$/.test(name))
}

function read(name: string): string {
  return readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8')
}
