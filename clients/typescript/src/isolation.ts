// Keeps the clients of a process away from other clusters while a test uses a sandbox.

import { invalid } from "./util/arguments.js";

type Environment = Record<string, string | undefined>;

/** All copies of this module share the state, because `jest.resetModules()` loads a new one during a test. */
const key: unique symbol = Symbol.for("conclave.isolation");
const shared = globalThis as { [key]?: { sandboxes: Set<Environment>; testEndpoints: Set<string> } };
shared[key] ??= { sandboxes: new Set(), testEndpoints: new Set() };

/** The variables of the open sandboxes. */
export const sandboxes: Set<Environment> = shared[key].sandboxes;
/** The endpoints of the running test servers. */
export const testEndpoints: Set<string> = shared[key].testEndpoints;

/** Returns the variables for a new client: those of the open sandbox if there is just one, or else the process's. */
export function defaultEnvironment(): Environment {
  const [only = process.env] = sandboxes.size === 1 ? sandboxes : [];
  return only;
}

export function checkIsolation(url: string): void {
  if (sandboxes.size === 0 || testEndpoints.has(url)) return;
  throw invalid(
    `a test is using a sandbox, so this client must not call ${url}; pass sandbox.client to the code under test, or create the client after the sandbox and without endpoints`,
  );
}
