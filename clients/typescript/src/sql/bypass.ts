// A callback that uses the database itself instead of its `tx` would get another connection, which has no fence.

import { AsyncLocalStorage } from "node:async_hooks";
import { invalid } from "../util/arguments.js";

/** The fenced callbacks that have started the current code, and what they must not use until they have ended. */
const callbacks = new AsyncLocalStorage<readonly Set<object>[]>();

/** Returns a function that runs a callback without the use of `entrances`, or of those of the enclosing callbacks. */
export function forbidding(entrances: object[]): <T>(callback: () => T | PromiseLike<T>) => Promise<T> {
  const enclosing = callbacks.getStore() ?? [];
  return (callback) => {
    const own = new Set(entrances);
    return callbacks.run([...enclosing, own], async () => callback()).finally(() => own.clear());
  };
}

/** Runs the fence's own work, which may begin a further transaction inside a callback. */
export function exempt<T>(work: () => T): T {
  return callbacks.run([], work);
}

export function rejectBypass(entrance: object, name: string): void {
  if (callbacks.getStore()?.some((forbidden) => forbidden.has(entrance))) {
    throw invalid(`\`${name}\` is not fenced; use the callback's \`tx\``);
  }
}

const guarded = new WeakSet<object>();

/** Wraps the methods with which a pool takes a connection. By default, those of pg, mysql2 and mariadb. */
export function guardPool(pool: object, names = ["query", "execute", "batch", "connect", "getConnection"]): object {
  if (guarded.has(pool)) return pool;
  for (const name of names) {
    const method = Reflect.get(pool, name);
    if (typeof method !== "function") continue;
    const isOwn = Object.hasOwn(pool, name);
    Reflect.set(pool, name, function (this: object, ...args: unknown[]) {
      rejectBypass(pool, "pool");
      // Instrumentation can replace the prototype's method later.
      return Reflect.apply(isOwn ? method : Object.getPrototypeOf(pool)[name], this, args);
    });
  }
  guarded.add(pool);
  return pool;
}

/** A query of postgres.js. It is lazy: `handle` passes it to the `handler` of the `sql` that has created it. */
interface LazyQuery {
  handler: object;
  executed: boolean;
  handle(): unknown;
  reject(error: unknown): void;
}

/** Guards an instance of postgres.js, and returns its entrances. Its tag function cannot be wrapped. */
export function guardPostgresJs(sql: { unsafe(text: string): LazyQuery }): object[] {
  const probe = sql.unsafe("");
  const prototype: LazyQuery = Object.getPrototypeOf(probe);
  const { handle } = prototype;
  if (typeof handle !== "function" || !probe.handler) throw unsupported("handle");
  if (!guarded.has(prototype)) {
    prototype.handle = function (this: LazyQuery) {
      try {
        if (!this.executed) rejectBypass(this.handler, "sql");
      } catch (error) {
        this.executed = true;
        this.reject(error);
      }
      return handle.call(this);
    };
    guarded.add(prototype);
  }
  return [probe.handler, guardPool(sql, ["begin", "reserve", "file"])];
}

export function unsupported(name: string): Error {
  return invalid(`the fence does not support this version of the ORM: it lacks "${name}"`);
}
