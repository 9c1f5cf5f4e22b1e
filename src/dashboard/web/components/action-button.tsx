import type { ComponentProps, VNode } from 'preact'
import { showFailure } from '../store/notice.ts'
import { useAction } from '../store/use-action.ts'

type ActionButtonProps = Omit<ComponentProps<'button'>, 'onClick' | 'type'> & {
  /** If it rejects, the notice shows the error. */
  readonly send: () => Promise<unknown>
}

/** A button that sends an action without a dialog. */
export function ActionButton({ send, ...props }: ActionButtonProps): VNode {
  const { isBusy, run } = useAction(showFailure)
  // After a quick response, the second click of a double click would repeat the action, or hit its opposite.
  const onClick = (event: MouseEvent): void => (event.detail > 1 ? undefined : void run(send))
  return <button {...props} type="button" aria-disabled={isBusy} onClick={onClick} />
}
