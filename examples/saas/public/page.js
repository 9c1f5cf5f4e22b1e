const element = (id) => document.getElementById(id)

function showText(id, text = '') {
  // Writing the same text again would clear the user's selection.
  if (element(id).textContent !== text) element(id).textContent = text
}

element('signup').addEventListener('submit', (event) => {
  event.preventDefault()
  const timezone = Intl.DateTimeFormat().resolvedOptions().timeZone
  const fields = Object.fromEntries(new FormData(event.target))
  void post('/signup', 'application/json', JSON.stringify({ ...fields, timezone }))
})

element('file').addEventListener('change', ({ target }) => {
  void post('/imports', 'text/csv', target.files[0])
  target.value = ''
})

async function post(path, type, body) {
  const request = fetch(path, { method: 'POST', headers: { 'content-type': type }, body })
  element('error').textContent = await request
    .then((response) => (response.ok ? '' : response.text()))
    .catch(() => 'The server did not respond. Try again.')
}

async function refresh() {
  const response = await fetch('/account')
  element('signup').hidden = response.status !== 401
  if (!response.ok) return
  const { id, name, plan, lastImport } = await response.json()
  const { state, progress, result, error } = lastImport ?? {}
  element('account').hidden = false
  showText('greeting', `Hello, ${name}. You are on the ${plan} plan.`)
  element('upgrade').hidden = plan === 'pro'
  showText('pay', `npm run pay ${id}`)
  element('bar').value = result ? 1 : (progress?.done ?? 0) / (progress?.total ?? 1)
  const messages = {
    pending: 'Waiting…',
    running: 'Importing…',
    completed: `Added ${result?.added} contacts. Skipped ${result?.skipped} invalid or known rows.`,
    dead: `The import failed. ${error ?? 'Try again.'}`,
    cancelled: 'The import was cancelled.',
  }
  showText('status', messages[state])
}

while (true) {
  await refresh().catch(console.error) // the server may be restarting
  await new Promise((resolve) => setTimeout(resolve, 500))
}
