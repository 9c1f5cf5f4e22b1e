import type { ComponentChildren, VNode } from 'preact'
import { useId, useLayoutEffect, useRef } from 'preact/hooks'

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
  // The event also follows an unmount, and must then not close the dialog that has replaced this one.
  const onClose = (): void => (dialog.current === null ? undefined : close())
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={onClose}>
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  )
}

interface FormDialogProps extends DialogProps {
  readonly submit: () => void
  /** The text of the submit button. Null: there is none. */
  readonly action: string | null
  readonly isDisabled?: boolean
  /** Marks the button as unavailable, but lets it keep the focus. */
  readonly isBusy?: boolean
  readonly isDangerous?: boolean
  readonly extraButton?: VNode | null
}

export function FormDialog(props: FormDialogProps): VNode {
  const { title, close, action, isDisabled, isBusy, isDangerous = false } = props
  const onSubmit = (event: Event): void => {
    event.preventDefault()
    props.submit()
  }
  return (
    <Dialog title={title} close={close}>
      <form onSubmit={onSubmit}>
        {props.children}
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
