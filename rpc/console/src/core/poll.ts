// The page polls instead of streaming, because a browser has only six connections for all tabs.
import { type CallOptions, ConnectError } from "@connectrpc/connect";
import { effect, signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { isTemporary, noteChange } from "./api";
import { needsLogin, token } from "./token";

const timeoutMs = 4000;

export const paused = signal(false);

interface Failure {
  error: ConnectError;
  /** The browser's time at the last result. */
  loadedAt: number;
}

/** The polls that are failing for now, and so show outdated data. */
export const failing = signal<ReadonlyMap<object, Failure>>(new Map());

const visible = signal(!document.hidden);
document.addEventListener("visibilitychange", () => {
  visible.value = !document.hidden;
});

const refreshes = signal(0);

/** Makes all polls load now, even if they are paused. */
export function refresh(): void {
  noteChange();
  refreshes.value++;
}

export interface Polled<T> {
  /** The last result. It stays during a temporary error. */
  data?: T;
  error?: ConnectError;
}

export interface PollOptions {
  /** The pause between two loads; 0 loads once. */
  everyMs?: number;
  /** Keep the result of the previous key until that of the new one arrives. */
  keep?: boolean;
}

function report(poll: object, failure?: Failure): void {
  if (!failure && !failing.peek().has(poll)) return;
  const next = new Map(failing.peek());
  if (failure) next.set(poll, failure);
  else next.delete(poll);
  failing.value = next;
}

/** Loads data repeatedly while the tab is visible. The key must have everything that load depends on. */
export function usePoll<T>(key: unknown[], load: ((options: CallOptions) => Promise<T>) | undefined, { everyMs = 1000, keep = false }: PollOptions = {}): Polled<T> {
  const id = JSON.stringify([key, load !== undefined], (_, value: unknown) => (typeof value === "bigint" ? String(value) : value));
  const [state, setState] = useState<Polled<T> & { id: string }>({ id });
  const latest = useRef(load);
  latest.current = load;
  useEffect(() => {
    const poll = {};
    let loaded = "";
    let loadedAt = Date.now();
    const stop = effect(() => {
      const due = `${refreshes.value} ${token.value}`;
      const repeats = visible.value && !paused.value;
      if (!latest.current || needsLogin.value || (loaded === due && !(repeats && everyMs))) return;
      const abort = new AbortController();
      let timer = 0;
      const run = async (): Promise<void> => {
        let error: ConnectError | undefined;
        try {
          const data = await latest.current?.({ signal: abort.signal, timeoutMs });
          if (!abort.signal.aborted) setState({ id, data });
        } catch (thrown) {
          error = ConnectError.from(thrown);
        }
        if (abort.signal.aborted) return;
        const temporary = error && isTemporary(error) ? error : undefined;
        if (error) setState((old) => ({ id, error, data: temporary && old.id === id ? old.data : undefined }));
        report(poll, temporary && { error: temporary, loadedAt });
        if (!temporary) [loaded, loadedAt] = [due, Date.now()];
        // A rejected call is repeated rarely, because the audit log records each.
        const pause = temporary ? 1000 : everyMs && (error ? 5000 : everyMs);
        if (pause && (repeats || temporary)) timer = setTimeout(run, pause);
      };
      timer = setTimeout(run); // outside the effect, which must not depend on what load reads
      return () => {
        abort.abort();
        clearTimeout(timer);
      };
    });
    return () => {
      stop();
      report(poll);
    };
  }, [id, everyMs]);
  return state.id === id ? state : { data: keep ? state.data : undefined };
}
