import { fileURLToPath } from 'node:url'
import { defineConfig, type UserConfig } from 'vite'

const config: UserConfig = defineConfig({
  root: fileURLToPath(new URL('.', import.meta.url)),
  // The page works under any path: it refers to its files by `./assets/`, which the server replaces.
  base: './',
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  build: {
    outDir: fileURLToPath(new URL('../../../build/page/', import.meta.url)),
    emptyOutDir: true,
    // The first browsers that support `light-dark()`.
    target: ['chrome123', 'firefox120', 'safari17.5'],
    // The notices of the bundled libraries. `scripts/build.mjs` puts them into the package.
    license: { fileName: 'THIRD-PARTY-LICENSES.md' },
    modulePreload: false,
    assetsInlineLimit: 0,
    rolldownOptions: { output: { entryFileNames: 'assets/app-[hash].js' } },
  },
})

// Vite requires a default export.
export default config
