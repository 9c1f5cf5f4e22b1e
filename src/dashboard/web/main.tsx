import { render } from 'preact'
import { App } from './layout/app.tsx'
import { listenForShortcuts } from './layout/keyboard.ts'
import { loadSession } from './store/session.ts'

const root = document.querySelector('#page')
if (root !== null) render(<App />, root)
listenForShortcuts()
void loadSession()
