import { basename, resolve } from "node:path";
import { messageOf } from "./errors.js";
import { checkGrace } from "./lease/settings.js";
import { checkHook, type JobHeaders } from "./new-job.js";
import type { Observer } from "./observer.js";
import { Certificates, type TlsOptions } from "./rpc/tls.js";
import { checkObserver } from "./telemetry.js";
import { checkFunction, checkMs, checkName, checkString, describe, invalid } from "./util/arguments.js";

/** Receives the client's log lines. `console` and most logging libraries fit. */
export interface Logger {
  debug(message: string): void;
  warn(message: string): void;
  /** Reports code that has outlasted its lock, term or job. Default: `warn`. */
  error?(message: string): void;
}

export interface ClientOptions {
  /**
   * Any of the cluster's nodes: `http://HOST:PORT`, `https://HOST:PORT`, `unix://PATH` or `HOST:PORT`,
   * which uses TLS if a TLS setting is present. Default: CONCLAVE_ENDPOINTS, or `http://127.0.0.1:7400`.
   */
  endpoints?: string | readonly string[];
  /** Default: CONCLAVE_NAMESPACE, or `default`. */
  namespace?: string;
  /** Default: CONCLAVE_USER, which may be `NAME:PASSWORD`. */
  user?: string;
  /** Default: CONCLAVE_PASSWORD. */
  password?: string;
  /**
   * A file with an OIDC ID token, instead of a user and password. Each login reads it again, and the client renews
   * its login in the background. Default: CONCLAVE_ID_TOKEN_FILE.
   */
  idTokenFile?: string;
  tls?: TlsOptions;
  /** The owner name that others see on this client's locks and claims. Default: the script's file name. */
  identity?: string;
  /** How long a call is retried unless it has its own `timeoutMs`. Waits have no default. Default: 15 s. */
  timeoutMs?: number;
  /** How long one node may take to respond before the next is tried. Default: 5 s. */
  attemptTimeoutMs?: number;
  /** Default: warnings go to `console.warn`, and errors to `console.error`. */
  logger?: Logger;
  /**
   * Adds headers to each job that the client enqueues, also in a transaction. A job's own headers take
   * precedence. It does not apply to schedules.
   */
  jobHeaders?: JobHeaders;
  /** Sees waits, blocks, terms, jobs and losses. `@conclavehq/client/otel` has one for OpenTelemetry. */
  observer?: Observer;
  /**
   * Ends the process with exit code 4 if code still runs under a lost lock or term, before an expiry lets a
   * successor start. It works while the event loop is blocked. Default: false.
   */
  exitOnLoss?: boolean;
  /**
   * Lets a session expire once its connections have been closed for this grace period, so that the locks, terms,
   * jobs and instances of a crashed process pass on before the TTL. From 50 to half of `ttlMs`: use 100 for direct
   * connections, and at least 1000 behind a proxy. Default: off.
   */
  releaseOnDisconnectMs?: number;
}

export interface Config {
  endpoints: string[];
  namespace: string;
  login: { name: string; password: string } | { idTokenFile: string } | undefined;
  certificates: Certificates | undefined;
  identity: string;
  timeoutMs: number;
  attemptTimeoutMs: number;
  log: Required<Logger>;
  exitOnLoss: boolean;
  releaseOnDisconnectMs: number | undefined;
  jobHeaders: JobHeaders | undefined;
  observer: Observer | undefined;
}

/** Validates the options, and fills in defaults from the environment variables of the CLI. */
export function resolveConfig(options: ClientOptions, env: NodeJS.ProcessEnv): Config {
  if (typeof options !== "object" || options === null || Array.isArray(options)) {
    throw invalid('the options must be an object, such as { endpoints: "http://127.0.0.1:7400" }');
  }
  const exitOnLoss = options.exitOnLoss ?? false;
  if (typeof exitOnLoss !== "boolean") throw invalid(`exitOnLoss must be a boolean, not ${describe(exitOnLoss)}`);
  const certificates = Certificates.resolve(options.tls, env);
  const secure = certificates !== undefined || /^(false|f|0)$/i.test(env.CONCLAVE_INSECURE_TRANSPORT ?? "");
  const endpoints = options.endpoints ?? (env.CONCLAVE_ENDPOINTS || "127.0.0.1:7400");
  return {
    endpoints: parseEndpoints(endpoints, secure ? "https" : "http"),
    namespace: checkName("namespace", options.namespace ?? (env.CONCLAVE_NAMESPACE || "default")),
    login: resolveLogin(options, env),
    certificates,
    identity: checkString("identity", options.identity ?? basename(process.argv[1] ?? "node")),
    timeoutMs: checkMs("timeoutMs", options.timeoutMs ?? 15_000, 1),
    attemptTimeoutMs: checkMs("attemptTimeoutMs", options.attemptTimeoutMs ?? 5000, 1, 3_600_000),
    log: resolveLogger(options.logger),
    exitOnLoss,
    releaseOnDisconnectMs: checkGrace(options.releaseOnDisconnectMs),
    jobHeaders: checkHook(options.jobHeaders),
    observer: checkObserver(options.observer),
  };
}

function parseEndpoints(list: string | readonly string[], scheme: string): string[] {
  const entries = [list].flat().flatMap((entry) => checkString("an endpoint", entry).split(","));
  const urls = entries.map((entry) => entry.trim()).filter((entry) => entry !== "");
  if (urls.length === 0) throw invalid("no endpoints; specify one such as http://127.0.0.1:7400");
  const endpoints = [...new Set(urls.map((url) => parseEndpoint(url, scheme)))];
  const plain = scheme === "https" && endpoints.find((url) => url.startsWith("http://"));
  if (plain) throw invalid(`the TLS settings require https:// endpoints, not ${plain}`);
  return endpoints;
}

function parseEndpoint(text: string, scheme: string): string {
  if (/^unix:\/\/./.test(text)) return text;
  if (text.includes("@")) throw invalid("an endpoint must not contain credentials; set user and password instead");
  const full = text.includes("://") ? text : `${scheme}://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || !/^\/*$/.test(url.pathname) || url.search !== "") {
    throw invalid(`endpoint ${JSON.stringify(text)} is not a URL such as http://127.0.0.1:7400`);
  }
  return url.origin;
}

function resolveLogin(options: ClientOptions, env: NodeJS.ProcessEnv): Config["login"] {
  const [envName, ...envPassword] = options.user === undefined ? (env.CONCLAVE_USER ?? "").split(":") : [];
  // An option for one kind of login overrides the environment variable of the other.
  const name = options.user ?? (options.idTokenFile ? "" : envName);
  const file = checkString("idTokenFile", options.idTokenFile ?? ((!options.user && env.CONCLAVE_ID_TOKEN_FILE) || ""));
  if (name && file) throw invalid("user (CONCLAVE_USER) and idTokenFile (CONCLAVE_ID_TOKEN_FILE) cannot both be set");
  if (!name) {
    if (options.password) throw invalid("a password requires a user; set user or CONCLAVE_USER");
    return file ? { idTokenFile: resolve(file) } : undefined;
  }
  const password = options.password ?? (envPassword.join(":") || env.CONCLAVE_PASSWORD);
  if (password === undefined) throw invalid("the user has no password; set password or CONCLAVE_PASSWORD");
  return { name: checkString("user", name), password: checkString("password", password) };
}

export function resolveLogger(logger: Logger | undefined): Required<Logger> {
  if (!logger) {
    return {
      debug: () => {},
      warn: (message) => console.warn(`conclave: ${message}`),
      error: (message) => console.error(`conclave: ${message}`),
    };
  }
  const guarded = (level: keyof Logger): ((message: string) => void) => {
    checkFunction(`logger.${level}`, logger[level]);
    return (message) => {
      try {
        logger[level]?.(message);
      } catch (error) {
        // A broken logger must not stop renewals.
        process.emitWarning(`conclave: the logger failed (${messageOf(error)}) to log: ${message}`);
      }
    };
  };
  return {
    debug: guarded("debug"),
    warn: guarded("warn"),
    error: guarded(typeof logger.error === "function" ? "error" : "warn"),
  };
}
