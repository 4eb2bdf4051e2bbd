import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

interface DialogProps {
  label: string;
  class?: string;
  /** Called for Escape and for a click outside. The dialog stays open unless this removes it. */
  onClose?: () => void;
  children: ComponentChildren;
}

/** A modal dialog, which is open while it is rendered. */
export function Dialog({ label, class: extra, onClose, children }: DialogProps): JSX.Element {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    return () => dialog?.close(); // this returns the focus to where it was
  }, []);
  const cancel = (event: Event): void => {
    event.preventDefault();
    if (event.cancelable) onClose?.();
  };
  // A browser closes a dialog at a repeated Escape, whatever the page says.
  const closed = ({ currentTarget }: { currentTarget: HTMLDialogElement }): void => {
    if (!currentTarget.isConnected) return;
    currentTarget.showModal();
    onClose?.();
  };
  const press = (event: MouseEvent & { currentTarget: HTMLDialogElement }): void => {
    const { left, right, top, bottom } = event.currentTarget.getBoundingClientRect();
    if (event.target === event.currentTarget && (event.clientX < left || event.clientX > right || event.clientY < top || event.clientY > bottom)) cancel(event);
  };
  return (
    <dialog ref={ref} class={extra} aria-label={label} onCancel={cancel} onClose={closed} onMouseDown={press}>
      {children}
    </dialog>
  );
}
