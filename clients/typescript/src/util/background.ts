import { AsyncLocalStorage } from "node:async_hooks";

/** Calls a function in another asynchronous context. */
export type InContext = <T>(code: () => T) => T;

/**
 * Starts work that outlives its caller. Otherwise it would inherit the caller's asynchronous context, and with it a
 * request's trace and log fields.
 */
export const inBackground: InContext = AsyncLocalStorage.snapshot();
