import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import https from "node:https";
import { resolve } from "node:path";
import type { Duplex } from "node:stream";
import { createSecureContext, type SecureContext } from "node:tls";
import { messageOf } from "../errors.js";
import { invalid } from "../util/arguments.js";

/** PEM data, not file names. The files in the variables are read again for each new connection. */
export interface TlsOptions {
  /** The CA that verifies the nodes. Default: the file in CONCLAVE_CACERT, or Node's trusted roots. */
  ca?: string | Buffer;
  /** The client certificate for mTLS. Default: the file in CONCLAVE_CERT. */
  cert?: string | Buffer;
  /** Its private key. Default: the file in CONCLAVE_KEY. */
  key?: string | Buffer;
}

/** Returns the TLS settings for a new connection. */
export type TlsSource = () => SecureContext;

const variables = { ca: "CONCLAVE_CACERT", cert: "CONCLAVE_CERT", key: "CONCLAVE_KEY" } as const;
const parts = ["ca", "cert", "key"] as const;

/** The client's CA, certificate and key. Those that come from files follow a rotation. */
export class Certificates {
  readonly #given: TlsOptions = {};
  readonly #paths = new Map<keyof TlsOptions, string>();
  #loaded: TlsOptions;
  #context: SecureContext;
  #problem = "";

  /** Returns undefined if no TLS setting is present. */
  static resolve(options: TlsOptions | undefined, env: NodeJS.ProcessEnv): Certificates | undefined {
    return options || parts.some((part) => env[variables[part]]) ? new Certificates(options, env) : undefined;
  }

  private constructor(options: TlsOptions | undefined, env: NodeJS.ProcessEnv) {
    for (const part of parts) {
      const path = env[variables[part]];
      this.#given[part] = options?.[part] ?? undefined;
      if (this.#given[part] === undefined && path) this.#paths.set(part, resolve(path));
    }
    this.#loaded = this.#read();
    this.#context = toContext(this.#loaded);
  }

  /** Reads the files again. While they are unreadable or do not match, it returns the last valid settings. */
  current(warn: (message: string) => void): SecureContext {
    try {
      const pem = this.#read();
      if ([...this.#paths.keys()].some((part) => String(pem[part]) !== String(this.#loaded[part]))) {
        checkComplete(pem);
        this.#context = toContext(pem);
        this.#loaded = pem;
      }
      this.#problem = "";
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.#problem) warn(`using the previous TLS certificates: ${problem}`);
      this.#problem = problem;
    }
    return this.#context;
  }

  #read(): TlsOptions {
    const pem = { ...this.#given };
    for (const [part, path] of this.#paths) {
      try {
        pem[part] = readFileSync(path);
      } catch (error) {
        throw invalid(`cannot read the file in ${variables[part]}: ${messageOf(error)}`, error);
      }
    }
    return pem;
  }
}

function toContext({ ca, cert, key }: TlsOptions): SecureContext {
  if (ca !== undefined && !String(ca).includes("-----BEGIN")) {
    throw invalid("the CA has no PEM certificate; tls.ca takes a file's content, and CONCLAVE_CACERT its path");
  }
  if (!cert !== !key) throw invalid("a client certificate and its key must be set together");
  try {
    return createSecureContext({ ca, cert, key });
  } catch (error) {
    throw invalid(`cannot load the client certificate and key, which must be PEM data: ${messageOf(error)}`, error);
  }
}

/** Rejects what OpenSSL accepts in the middle of a rotation: a partly written CA, or a key of another algorithm. */
function checkComplete({ ca, cert, key }: TlsOptions): void {
  const count = (marker: string): number => String(ca).split(marker).length;
  if (count("-----BEGIN") !== count("-----END")) throw invalid("the CA's file is incomplete");
  if (cert && key && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
    throw invalid("the client certificate does not match its key");
  }
}

/** Opens each connection with the current certificates. */
export class TlsAgent extends https.Agent {
  readonly #source: TlsSource;
  /** A resumed TLS session keeps the certificates of its first handshake, so it belongs to one context. */
  readonly #sessions = new WeakMap<SecureContext, Buffer>();

  constructor(options: https.AgentOptions, source: TlsSource) {
    super({ ...options, maxCachedSessions: 0 });
    this.#source = source;
  }

  /** @internal */
  override createConnection(options: https.RequestOptions): Duplex | null | undefined {
    const secureContext = this.#source();
    const settings = { ...options, secureContext, session: this.#sessions.get(secureContext) };
    return super
      .createConnection(settings)
      ?.on("session", (session) => this.#sessions.set(secureContext, session))
      .once("close", (failed: boolean) => failed && this.#sessions.delete(secureContext));
  }
}
