import { Code, ConnectError } from "@connectrpc/connect";
import { ConclaveError, createError, messageOf, type Reason, UnavailableError } from "../errors.js";
import { type ErrorInfo, ErrorInfoSchema, ErrorReason } from "../gen/conclave/v1/errors_pb.js";
import { NetworkError } from "./http.js";

/** The failure of one attempt, with what the retry rules need to know about it. */
export class Failure {
  readonly error: ConclaveError;
  /** Whether the request may have taken effect. */
  readonly unknown: boolean;
  /** Whether a retry may succeed. */
  readonly retryable: boolean;
  /** Whether the retry should go to another node. */
  readonly failOver: boolean;
  /** Whether the endpoint or the TLS settings are wrong, so that only another node can succeed. */
  readonly misconfigured: boolean;

  constructor(error: ConclaveError, traits: { unknown?: boolean; failOver?: boolean; misconfigured?: boolean } = {}) {
    this.error = error;
    this.unknown = traits.unknown ?? error.reason === "OUTCOME_UNKNOWN";
    this.retryable = error instanceof UnavailableError || error.reason === "OUTCOME_UNKNOWN";
    this.failOver = traits.failOver ?? (this.retryable && error.reason !== "OVERLOADED");
    this.misconfigured = traits.misconfigured ?? false;
  }
}

const advice: Partial<Record<Reason, string>> = {
  UNAUTHENTICATED:
    "check the user and password (CONCLAVE_USER, CONCLAVE_PASSWORD), the ID token or the client certificate",
  GUARD_FAILED: "stop the guarded work",
};

/** Classifies what an attempt at `url` has thrown. */
export function toFailure(thrown: unknown, url: string): Failure {
  if (thrown instanceof Failure) return thrown;
  if (thrown instanceof ConclaveError) return new Failure(thrown);
  if (thrown instanceof NetworkError) return fromNetwork(thrown, url);
  const error = ConnectError.from(thrown);
  const [info] = error.findDetails(ErrorInfoSchema);
  if (info?.reason) return fromServer(error, info);
  if (error.cause instanceof NetworkError) return fromNetwork(error.cause, url);

  const text = error.rawMessage;
  if (text.startsWith("serialize ")) return new Failure(createError("INVALID_ARGUMENT", `cannot ${text}`));
  // A port with TLS rejects plain HTTP in this way.
  if (error.code === Code.FailedPrecondition) {
    return new Failure(createError("UNAVAILABLE", `${url}: ${text}`), { misconfigured: true });
  }
  if (/^HTTP (3..|40[0-5]|415)$|^unsupported content type/.test(text)) {
    const message = `${url} is not a Conclave client port (${text}); check the endpoint, and whether it requires https://`;
    return new Failure(createError("UNAVAILABLE", message), { misconfigured: true });
  }
  if (text === "HTTP 421") {
    const message = `${url} does not accept the host name; add that to the node's --host-whitelist`;
    return new Failure(createError("UNAVAILABLE", message));
  }
  if (error.code === Code.NotFound || error.code === Code.Unimplemented) {
    return new Failure(createError("UNIMPLEMENTED", `${url} does not support this call; upgrade the node`));
  }
  if (error.code === Code.ResourceExhausted || text === "HTTP 413") return new Failure(createError("TOO_LARGE", text));
  const detail = error.code === Code.DeadlineExceeded ? "timed out" : text;
  return new Failure(createError("UNAVAILABLE", `no response from ${url}: ${detail}`), { unknown: true });
}

function fromServer(error: ConnectError, info: ErrorInfo): Failure {
  const reason = (ErrorReason[info.reason] ?? "INTERNAL") as Reason;
  const message = advice[reason] ? `${error.rawMessage}; ${advice[reason]}` : error.rawMessage;
  // At its connection limit, only this node is overloaded.
  const traits = reason === "OVERLOADED" ? { failOver: error.code === Code.Unavailable } : {};
  return new Failure(createError(reason, message, { info }), traits);
}

function fromNetwork(error: NetworkError, url: string): Failure {
  let message = `no response from ${url}: ${messageOf(error)}`;
  if (error.tls) {
    message = `the TLS handshake with ${url} failed: ${messageOf(error)}; check the URL's scheme, the CA (CONCLAVE_CACERT) and the client certificate (CONCLAVE_CERT, CONCLAVE_KEY)`;
  } else if (!error.sent) {
    message = `cannot connect to ${url}: ${messageOf(error)}; check the endpoints (CONCLAVE_ENDPOINTS) and that the node is running`;
  }
  const traits = { unknown: error.sent, misconfigured: error.tls };
  return new Failure(createError("UNAVAILABLE", message, { cause: error.cause }), traits);
}
