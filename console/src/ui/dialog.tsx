import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

interface DialogProps {
  label: string;
  class?: string;
  /** Called for Escape. Without it, the dialog stays open. */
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
  const closed = ({ currentTarget }: { currentTarget: HTMLDialogElement }): void => {
    if (onClose) onClose();
    else if (currentTarget.isConnected) currentTarget.showModal();
  };
  return (
    <dialog ref={ref} class={extra} aria-label={label} onClose={closed}>
      {children}
    </dialog>
  );
}
