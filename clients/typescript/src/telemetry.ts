import { messageOf } from "./errors.js";
import type { Observation, ObservedOperation, ObservedOutcome, Observer } from "./observer.js";
import { checkFunction } from "./util/arguments.js";

/** What telemetry needs of the client's log. */
interface Log {
  warn(message: string): void;
  defer(write: () => void): void;
}

export function checkObserver(observer: Observer | undefined): Observer | undefined {
  if (observer !== undefined) checkFunction("observer.start", observer?.start);
  return observer;
}

/** Calls the application's observer, and contains its failures. It exists only if there is one. */
export class Telemetry {
  readonly #observer: Observer;
  readonly #log: Log;

  constructor(observer: Observer, log: Log) {
    this.#observer = observer;
    this.#log = log;
  }

  start(operation: ObservedOperation): Observed {
    const attempt = <T>(call: () => T): T | undefined => {
      const report = (error: unknown): void =>
        this.#log.warn(`the observer failed for ${operation.type}: ${messageOf(error)}`);
      try {
        const result = call();
        if (result instanceof Promise) result.catch(report);
        return result;
      } catch (error) {
        report(error);
        return undefined;
      }
    };
    return new Observed(
      attempt(() => this.#observer.start(operation)),
      attempt,
    );
  }

  /** Reports a loss in a later turn, so that the observer delays no signal and no renewal. */
  lost(operation: ObservedOperation, error: unknown): void {
    this.#log.defer(() => this.start(operation).end("lost", error));
  }
}

/** An operation that has started. */
export class Observed {
  #observation: Observation | undefined;
  readonly #attempt: (call: () => unknown) => unknown;

  constructor(observation: Observation | undefined, attempt: (call: () => unknown) => unknown) {
    this.#observation = observation;
    this.#attempt = attempt;
  }

  /** Runs the application's code exactly once and returns its result, whatever the observer does. */
  run<T>(code: () => T): T {
    let result: (() => T) | undefined;
    const once = (): T | undefined => {
      if (result) return undefined;
      try {
        const value = code();
        result = () => value;
        return value;
      } catch (error) {
        result = () => {
          throw error;
        };
        return undefined;
      }
    };
    this.#attempt(() => {
      const returned: unknown = this.#observation?.run?.(once);
      if (returned instanceof Promise) returned.catch(() => {}); // it is or follows the code's own result
    });
    once();
    return (result as () => T)();
  }

  /** Only the first call counts. */
  end(outcome: ObservedOutcome, error?: unknown): void {
    const observation = this.#observation;
    this.#observation = undefined;
    if (observation) this.#attempt(() => observation.end?.(outcome, error));
  }
}
