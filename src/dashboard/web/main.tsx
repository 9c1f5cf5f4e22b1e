import { render } from 'preact'
import { App } from './layout/app.tsx'
import { keepFocusInPlace, listenForShortcuts } from './layout/keyboard.ts'

const root = document.querySelector('#page')
if (root !== null) render(<App />, root)
listenForShortcuts()
keepFocusInPlace()
