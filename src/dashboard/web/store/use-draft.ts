import { useLayoutEffect, useState } from 'preact/hooks'

/** The text of a field that applies later, for example on Enter. Only a change of `applied` replaces it. */
export function useDraft(applied: string): readonly [string, (text: string) => void] {
  const [draft, setDraft] = useState(applied)
  useLayoutEffect(() => setDraft(applied), [applied])
  return [draft, setDraft]
}
