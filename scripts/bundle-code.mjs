// Bundles the code into a few files, because a program that imports hundreds starts slowly.
// Dependencies are not bundled.
import { join } from 'node:path'
import { rolldown } from 'rolldown'
import { packedModules } from './packed-modules.mjs'
import { packageFolder } from './tools.mjs'

/**
 * Writes the entry points for `import` (with the CLI, which uses them) and for `require`. Node
 * itself resolves both to the same module; the CommonJS build is for tools without ES modules,
 * mainly Jest.
 *
 * @param {string} dist
 * @param {readonly string[]} entryPoints
 */
export async function bundleCode(dist, entryPoints) {
  const sources = entryPoints.map((entryPoint) => `src/${entryPoint}.ts`)
  // The internals share the chunks of the entry points, so that both have the same classes and state.
  const modules = [...sources, 'src/cli/main.ts', 'scripts/internals.ts']
  await bundle(modules, { dir: dist, format: 'es', extension: 'js' })
  await bundle(sources, { dir: dist, format: 'cjs', extension: 'cjs' })
}

/**
 * @param {readonly string[]} sources
 * @param {{ dir: string, format: 'es' | 'cjs', extension: string }} options
 */
async function bundle(sources, { dir, format, extension }) {
  const names = sources.map((path) => [
    path.replace(/^\w+\/|\.ts$/g, ''),
    join(packageFolder, path),
  ])
  const bundler = await rolldown({
    input: Object.fromEntries(names),
    platform: 'node',
    // Except for the `using` helper, which comes from the bundler itself, and paths like c:\src.
    external: /^(?!@oxc-project\/|[a-z]:)[@a-z]/,
    tsconfig: false,
    // Node has `using`, but the bundlers of applications may not parse it.
    transform: { target: 'es2025' },
    plugins: [packedModules, ignoreInAllBundlers],
  })
  await bundler.write({
    dir,
    format,
    entryFileNames: `[name].${extension}`,
    chunkFileNames: `parts/[name].${extension}`,
    comments: format === 'es',
    // Enough for stack traces. The bundles are readable, so the sources are not shipped again.
    // The CommonJS copy is mainly for Jest, and its maps would be a ninth of the package.
    sourcemap: format === 'es',
    sourcemapExcludeSources: true,
    dynamicImportInCjs: false,
    minifyInternalExports: false,
  })
  await bundler.close()
}

/**
 * Repeats Vite's ignore comment for the other bundlers.
 *
 * @type {import('rolldown').Plugin}
 */
const ignoreInAllBundlers = {
  name: 'ignored-by-all',
  renderChunk: (code) => ({
    // No line moves, so the source map is kept.
    map: null,
    code: code.replaceAll(
      '/* @vite-ignore */',
      '/* webpackIgnore: true */ /* turbopackIgnore: true */ /* @vite-ignore */',
    ),
  }),
}
