import { useChat } from '@ai-sdk/react'
import { APICallError, getToolName, isToolUIPart } from 'ai'
import { useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import type { Message } from './answer.ts'

const RECONNECT_MS = 1_000
const ENDINGS = {
  completed: 'Ready',
  cancelled: 'Stopped',
  dead: 'The answer failed',
  removed: 'The answer was deleted',
}

function Chat({ id, saved }: { id: string; saved: Message[] }) {
  const { messages, status, error, sendMessage, resumeStream } = useChat({
    id,
    messages: saved,
    resume: saved.length > 0,
  })
  const [text, setText] = useState('')
  const last = messages.at(-1)
  const isConnected = status === 'submitted' || status === 'streaming'
  const isUnfinished = last?.role === 'assistant' && !last.metadata

  // useChat does not reconnect by itself, and takes a stream that a deploy has closed for complete.
  useEffect(() => {
    if (isConnected || !isUnfinished) return
    const timer = setInterval(() => void resumeStream(), RECONNECT_MS)
    return () => clearInterval(timer)
  }, [isConnected, isUnfinished, resumeStream])

  function describe(): string {
    if (isConnected) return 'Writing…'
    if (isUnfinished) return 'Reconnecting…'
    if (APICallError.isInstance(error) && error.statusCode === 413) return error.message
    if (status === 'error') return 'Reload to see whether your message arrived'
    return last?.metadata ? ENDINGS[last.metadata.state] : ''
  }

  function send(): void {
    void sendMessage({ text })
    setText('')
  }

  const stop = () => void fetch(`/api/chat/${id}/stop`, { method: 'POST' })

  return (
    <>
      {messages.map(({ id, role, parts }) => (
        <article key={id} className={role}>
          {parts.map((part, index) => (
            <Part key={index} part={part} />
          ))}
        </article>
      ))}
      <p role="status">{describe()}</p>
      <form action={send}>
        <input
          aria-label="Message"
          placeholder="Refund order 42"
          value={text}
          onChange={(event) => setText(event.target.value)}
          required
        />
        <button disabled={isConnected || isUnfinished}>Send</button>
        <button type="button" disabled={!isConnected || !isUnfinished} onClick={stop}>
          Stop
        </button>
      </form>
    </>
  )
}

function Part({ part }: { part: Message['parts'][number] }) {
  if (part.type === 'text') return <p>{part.text}</p>
  if (!isToolUIPart(part)) return null
  return (
    <code>{`${getToolName(part)}: ${part.errorText ?? JSON.stringify(part.output) ?? '…'}`}</code>
  )
}

const id = /chat=([\w-]+)/.exec(location.search)?.[1] ?? crypto.randomUUID()
history.replaceState(null, '', `?chat=${id}`)
const saved: Message[] = await (await fetch(`/api/chat/${id}`)).json()
const main = document.body.appendChild(document.createElement('main'))
createRoot(main).render(<Chat id={id} saved={saved} />)
