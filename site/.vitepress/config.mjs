import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { defineConfig } from 'vitepress'
import { apiSidebarFile, base, manifest, outputFolder, pagesFolder, siteFolder } from '../files.mjs'
import { markdown } from '../markdown.mjs'
import { manualSidebar } from '../navigation.mjs'
import { search } from '../search.mjs'

/** @type {{ text: string, link: string }[]} */
const apiSidebar = JSON.parse(readFileSync(apiSidebarFile, 'utf8'))
const manual = manualSidebar(apiSidebar.map(({ text, link }) => ({ text, link })))
const reference = manual.find(({ text }) => text === 'Reference')?.items?.[0]?.link

export default defineConfig({
  title: 'Millrace',
  description: manifest.description,
  lang: 'en-GB',
  base,
  srcDir: pagesFolder,
  outDir: outputFolder,
  cacheDir: join(siteFolder, 'build', 'cache'),
  // main.mjs checks the links, including their anchors.
  ignoreDeadLinks: true,
  // Keeps the sidebar's data out of each HTML file.
  metaChunk: true,
  head: [['link', { rel: 'icon', type: 'image/svg+xml', href: `${base}logo.svg` }]],
  markdown,
  vite: {
    publicDir: join(siteFolder, 'public'),
    // The search index is large, and is loaded only when the search opens.
    build: { chunkSizeWarningLimit: 4000 },
  },
  themeConfig: {
    logo: '/logo.svg',
    nav: [
      { text: 'Guide', link: '/guide/getting-started', activeMatch: '^/guide/' },
      { text: 'Reference', link: reference ?? '/contents', activeMatch: '^/reference/' },
      { text: 'API', link: '/api/', activeMatch: '^/api/' },
      { text: 'Changelog', link: '/changelog' },
      {
        text: manifest.version,
        items: [
          { text: 'Supported versions', link: '/reference/support' },
          { text: 'Architecture', link: '/architecture' },
          { text: 'Contributing', link: '/contributing' },
        ],
      },
    ],
    sidebar: { '/api/': apiSidebar, '/': manual },
    outline: [2, 3],
    search: { provider: 'local', options: search },
  },
})
