import { once } from "node:events";
import { get as getHttp } from "node:http";
import { get as getHttps } from "node:https";
import { connect } from "node:net";
import { createError, messageOf } from "./errors.js";
import { pause, Scope, type Signal, settles } from "./util/abort.js";
import { describe, invalid } from "./util/arguments.js";

const failuresUntilDown = 2;
const maxRedirects = 10;

/** Fails by throwing, or by returning `false`. The signal aborts at its timeout. */
export type CheckFunction = (signal: AbortSignal) => unknown;

/** An http or https URL that must return a status below 400, `tcp` to connect to the address, or a function. */
export type Check = string | CheckFunction;

export function toCheck(check: Check | undefined, address: string, ca?: string | Buffer): CheckFunction | undefined {
  const url = typeof check === "string" && URL.canParse(check) ? new URL(check) : undefined;
  if (ca !== undefined && (url?.protocol !== "https:" || !String(ca).includes("-----BEGIN"))) {
    throw invalid("checkCa takes the PEM data of a CA, and requires an https URL as the check");
  }
  if (check === undefined || typeof check === "function") return check;
  if (check === "tcp") {
    const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? [];
    if (!host) throw invalid(`the check "tcp" requires an address HOST:PORT, not ${JSON.stringify(address)}`);
    return (signal) => checkTcp(host, Number(port), signal);
  }
  if (url && /^https?:$/.test(url.protocol)) return (signal) => checkHttp(url, ca, signal);
  const given = typeof check === "string" ? JSON.stringify(check) : describe(check);
  throw invalid(`check must be "tcp", a function, or a URL such as http://${address}/healthz, not ${given}`);
}

async function checkTcp(host: string, port: number, signal: AbortSignal): Promise<void> {
  const socket = connect({ host, port });
  try {
    await once(socket, "connect", { signal });
  } finally {
    socket.destroy();
  }
}

/** Uses a new connection, without the global agent, which may have a proxy. */
async function checkHttp(url: URL, ca: string | Buffer | undefined, signal: AbortSignal): Promise<void> {
  for (let redirects = 0, next = url; redirects <= maxRedirects; redirects++) {
    const request = (next.protocol === "https:" ? getHttps : getHttp)(next, { agent: false, ca, signal });
    const [{ statusCode, headers }] = await once(request, "response");
    request.on("error", () => {}).destroy(); // the body does not matter
    if (statusCode >= 400) throw new Error(`${next.pathname} returned ${statusCode}`);
    if (statusCode < 300 || !headers.location) return;
    next = new URL(headers.location, next);
  }
  throw new Error(`${url.pathname} redirects more than ${maxRedirects} times`);
}

/**
 * Runs a check at an interval, which is also its timeout, until the signal aborts. It reports `serving` after a
 * success, and `down` after two consecutive failures or one timeout. A call that hangs is not repeated.
 */
export async function keepChecked(
  check: CheckFunction,
  everyMs: number,
  signal: Signal,
  report: (status: "serving" | "down", problem: string) => Promise<void>,
): Promise<void> {
  const overdue = `it has not returned within ${everyMs} ms`;
  let failures = 0;
  let running = false;
  const call = async (signal: AbortSignal): Promise<string> => {
    running = true;
    try {
      return (await check(signal)) === false ? "it has returned false" : "";
    } catch (error) {
      return messageOf(error) || "it has thrown";
    } finally {
      running = false;
    }
  };
  for (; !signal.aborted; await pause(everyMs, { signal })) {
    let problem = overdue;
    if (!running) {
      using scope = new Scope(signal);
      const result = call(scope.signal);
      if (await settles(result, everyMs, { signal })) problem = await result;
      else scope.abort(createError("WAIT_TIMEOUT", "the health check has timed out"));
    }
    failures = problem === "" ? 0 : problem === overdue ? failuresUntilDown : failures + 1;
    if (signal.aborted || (failures > 0 && failures < failuresUntilDown)) continue;
    await report(failures > 0 ? "down" : "serving", problem);
  }
}
