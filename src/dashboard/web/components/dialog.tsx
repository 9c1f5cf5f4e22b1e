import type { ComponentChildren, VNode } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { formatTimestamps } from '../format/moment.ts'
import { member } from '../store/member.ts'
import { showFailure } from '../store/notice.ts'
import { route } from '../store/route.ts'
import { useAction } from '../store/use-action.ts'
import { ErrorMessage } from './fields.tsx'
import { useTimeContext } from './time.tsx'

interface DialogProps {
  readonly title: string
  readonly close: () => void
  readonly children: ComponentChildren
}

/** The browser traps the focus, closes the dialog on Esc, and restores the focus. */
export function Dialog({ title, close, children }: DialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => {
    const element = dialog.current
    element?.showModal()
    return () => element?.close()
  }, [])
  // A dialog belongs to the page from which it was opened.
  useLayoutEffect(() => route.listen(() => dialog.current?.close()), [])
  // The event also follows an unmount, and must then not close the dialog that has replaced this one.
  const onClose = (): void => (dialog.current === null ? undefined : close())
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={onClose}>
      <h2 id={id}>
        {title}
        {member === null ? null : (
          <span class="dim">
            {' '}
            (member <bdi>{member}</bdi>)
          </span>
        )}
      </h2>
      {children}
    </dialog>
  )
}

interface FormDialogProps extends DialogProps {
  /** The dialog closes when it resolves. If it rejects, the dialog stays, and shows the error. */
  readonly submit: (button: HTMLElement | null) => Promise<unknown>
  /** The text of the submit button. Null: there is none. */
  readonly action: string | null
  readonly isDisabled?: boolean
  readonly isDangerous?: boolean
  readonly extraButton?: VNode | null
}

export function FormDialog(props: FormDialogProps): VNode {
  const { title, close, action, isDisabled, isDangerous = false } = props
  const form = useRef<HTMLFormElement>(null)
  const [error, setError] = useState<string | null>(null)
  const timeContext = useTimeContext()
  // The operator may have closed the dialog while the request was in flight.
  const { isBusy, run } = useAction((message) =>
    form.current === null ? showFailure(message) : setError(message),
  )
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    void run(async () => {
      setError(null)
      await props.submit(event.submitter)
      if (form.current !== null) close()
    })
  }
  return (
    <Dialog title={title} close={close}>
      <form ref={form} onSubmit={onSubmit} onClick={ignoreSecondClick}>
        {props.children}
        <ErrorMessage>{error && formatTimestamps(error, timeContext)}</ErrorMessage>
        <DialogActions close={close}>
          {action === null ? null : (
            <button
              type="submit"
              class={isDangerous ? 'main danger' : 'main'}
              aria-disabled={isBusy}
              disabled={isDisabled}
            >
              {action}
            </button>
          )}
          {props.extraButton}
        </DialogActions>
      </form>
    </Dialog>
  )
}

/** After a quick rejection, the second click of a double click would confirm a state that the operator has not read. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail > 1 && event.target instanceof HTMLButtonElement) event.preventDefault()
}

export function DialogActions(props: { close: () => void; children?: ComponentChildren }): VNode {
  return (
    <div class="actions">
      {props.children}
      <button type="button" onClick={props.close}>
        Close
      </button>
    </div>
  )
}
