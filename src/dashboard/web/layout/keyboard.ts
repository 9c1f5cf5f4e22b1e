import { shortcutsEnabled } from '../store/settings.ts'

/**
 * Single-key shortcuts. An element declares its key with `data-key`, so a key does exactly what its button
 * does, and nothing if there is no button. `j` and `k` move between the links that open the rows of a page.
 */
export function listenForShortcuts(): void {
  document.addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return
    if (isTyping(event.target) || document.querySelector('dialog[open]') !== null) return
    const { key } = event
    if (key !== 'Escape' && shortcutsEnabled.get() === 'off') return
    if (key === 'j' || key === 'k') move(key === 'j' ? 1 : -1)
    else if (key === 'x') rowOf(document.activeElement)?.querySelector('input')?.click()
    else if (!activate(key)) return
    event.preventDefault()
  })
}

/**
 * An action often removes its own button, and the browser then forgets where the focus was. It goes to what surrounded
 * the button. Another button would be dangerous: Cancel replaces Retry.
 */
export function keepFocusInPlace(): void {
  let path: readonly HTMLElement[] = []
  document.addEventListener('focusin', (event) => {
    path = event.composedPath().filter((target) => target instanceof HTMLElement)
  })
  new MutationObserver(() => {
    const [focused] = path
    if (!(focused instanceof HTMLButtonElement) || focused.isConnected) return
    const around = path.find((element) => element.isConnected)
    path = []
    if (around === undefined || document.activeElement !== document.body) return
    if (!around.hasAttribute('tabindex')) {
      around.tabIndex = -1
      around.addEventListener('blur', () => around.removeAttribute('tabindex'), { once: true })
    }
    around.focus({ preventScroll: true })
  }).observe(document.body, { childList: true, subtree: true })
}

function isTyping(target: EventTarget | null): boolean {
  if (!(target instanceof HTMLElement)) return false
  const isCheckbox = target instanceof HTMLInputElement && target.type === 'checkbox'
  return target.matches('input, textarea, select') && !isCheckbox
}

function activate(key: string): boolean {
  const element = document.querySelector<HTMLElement>(`[data-key="${CSS.escape(key)}"]`)
  if (element === null) return false
  if (element instanceof HTMLInputElement) element.focus()
  else element.click()
  return true
}

function move(by: number): void {
  const links = [...document.querySelectorAll<HTMLElement>('[data-row]')]
  const at = links.findIndex((link) => rowOf(link) === rowOf(document.activeElement))
  links[at === -1 ? 0 : at + by]?.focus()
}

function rowOf(element: Element | null): Element | null {
  return element?.closest('tr, li') ?? null
}
