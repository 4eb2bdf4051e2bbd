package io.github.conclavehq.conclave.internal.transport;

import com.fasterxml.jackson.core.JsonParser;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.UnavailableException;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.wire.Json;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.io.IOException;
import java.time.DateTimeException;
import java.util.Map;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;

/** The failure of one attempt, with what the retry rules need to know about it. */
public final class Failure extends Exception {
    /** How a node of 0.7.0 rejects the requests of this client. */
    private static final Pattern NEWER_FIELD = Pattern.compile("unknown field \"(separate|continuing|timeLimit)\"");

    public final ConclaveException error;
    /** The request may have taken effect. */
    public boolean unknown;
    /** A retry should go to another node. */
    public boolean failOver;
    /** The endpoint or the TLS settings are wrong, so only another node can succeed. */
    public boolean misconfigured;
    /** The request needs plain HTTP, and had no effect. */
    boolean unsupported;
    /** Nothing is wrong, so its retry deserves no warning. */
    public boolean routine;
    /** The attempt has lost much of its time in the client's own queue. */
    public boolean queued;
    /** The node itself has reported the timeout, so it is not silent. */
    public boolean reportedTimeout;

    public Failure(ConclaveException error) {
        super(error.getMessage(), null, false, false);
        this.error = error;
        unknown = Errors.is(error, Reason.OUTCOME_UNKNOWN);
        failOver = retryable() && !Errors.is(error, Reason.OVERLOADED);
    }

    public boolean retryable() {
        return error instanceof UnavailableException || Errors.is(error, Reason.OUTCOME_UNKNOWN);
    }

    public static Failure unavailable(String message) {
        return new Failure(Errors.of(Reason.UNAVAILABLE, message));
    }

    /** Returns the failure of an attempt that was ended without a fault of the node. */
    static Failure resumable(String message, boolean sent) {
        Failure failure = unavailable(message);
        failure.unknown = sent;
        failure.failOver = false;
        failure.routine = true;
        return failure;
    }

    static Failure unsupported() {
        Failure failure = resumable("the endpoint has no pipelines", false);
        failure.unsupported = true;
        return failure;
    }

    /** Returns the failure of a request that was not sent, because its login or connection has failed in this way. */
    public Failure unsent(boolean joinedLate) {
        Failure copy = Errors.is(error, Reason.OUTCOME_UNKNOWN)
                ? unavailable("the login did not complete: " + getMessage())
                : new Failure(Errors.copy(error));
        copy.failOver = failOver;
        copy.misconfigured = misconfigured && !joinedLate; // the TLS files may have changed since the login began
        return copy;
    }

    /** Classifies an error of a connection. If the signal has closed that, its reason is the better explanation. */
    static Failure ofNetwork(String url, IOException cause, boolean sent, Signal signal) {
        String why = Errors.describe(signal.aborted() ? signal.reason() : cause);
        // With TLS 1.3, a node rejects a certificate after the client has sent its request.
        boolean tls = !signal.aborted()
                && (sent ? cause instanceof SSLHandshakeException : cause instanceof SSLException)
                && !(cause.getCause() instanceof IOException);
        String message = "no response from " + url + ": " + why;
        if (tls) {
            message = "the TLS handshake with " + url + " failed: " + why + "; check the URL's scheme, the CA"
                    + " (CONCLAVE_CACERT) and the client certificate (CONCLAVE_CERT, CONCLAVE_KEY)";
        } else if (!sent) {
            message = "cannot connect to " + url + ": " + why
                    + "; check the endpoints (CONCLAVE_ENDPOINTS) and that the node is running";
        }
        Failure failure = new Failure(Errors.of(Reason.UNAVAILABLE, message, cause));
        failure.unknown = sent && !tls;
        failure.misconfigured = tls;
        return failure;
    }

    /** Classifies a response that is not a success, the last message of a stream, or a pipeline's error. */
    static Failure ofResponse(String url, int status, byte[] body) {
        Details details = new Details();
        try (JsonParser in = Json.FACTORY.createParser(body)) {
            in.nextToken();
            details.read(in);
        } catch (IOException | IllegalArgumentException | DateTimeException e) {
            details = new Details(); // a proxy's error page
        }
        String text = details.message.isEmpty() ? "HTTP " + status : details.message;
        if (details.info != null) {
            return ofServer(details.info, details.code, text);
        } else if (status == 421) {
            return unavailable(url + " does not accept the host name; add that to the node's --host-whitelist");
        } else if (details.code.equals("not_found") || details.code.equals("unimplemented")) {
            Failure failure =
                    new Failure(Errors.of(Reason.UNIMPLEMENTED, url + " does not support this call; upgrade the node"));
            failure.unsupported = true;
            return failure;
        } else if (details.code.equals("resource_exhausted") || status == 413) {
            return new Failure(Errors.of(Reason.TOO_LARGE, text));
        } else if (details.code.equals("failed_precondition") || (status >= 300 && status <= 405) || status == 415) {
            Failure failure = unavailable(url + " is not a Conclave client port (" + text
                    + "); check the endpoint, and whether it requires https://");
            failure.misconfigured = true;
            return failure;
        }
        boolean ended = status == 200 && details.message.isEmpty();
        Failure failure = unavailable("no response from " + url + ": " + (ended ? "its stream ended" : text));
        failure.unknown = true;
        failure.reportedTimeout = details.code.equals("deadline_exceeded");
        return failure;
    }

    private static Failure ofServer(Wire.ErrorInfo info, String code, String text) {
        Reason reason = Reason.valueOf(info.reason.name());
        if (reason == Reason.INVALID_ARGUMENT && NEWER_FIELD.matcher(text).find()) {
            return new Failure(Errors.of(Reason.NOT_UPGRADED, "upgrade all nodes to 0.8.0, and finalize the upgrade"));
        }
        String advice = reason == Reason.UNAUTHENTICATED
                ? "; check the user and password (CONCLAVE_USER, CONCLAVE_PASSWORD), the ID token or the certificate"
                : "";
        Failure failure = new Failure(Errors.of(reason, text.replace("; set a wait", "; set a timeout") + advice));
        Errors.setInfo(failure.error, info);
        failure.reportedTimeout = reason == Reason.OUTCOME_UNKNOWN && code.equals("deadline_exceeded");
        // At its connection limit, only this node is overloaded.
        failure.failOver |= reason == Reason.OVERLOADED && code.equals("unavailable");
        return failure;
    }

    /** The parts of an error in the Connect protocol. */
    private static final class Details {
        /** A pipeline has the numbers of the codes. */
        private static final Map<String, String> CODES = Map.of(
                "4", "deadline_exceeded",
                "5", "not_found",
                "8", "resource_exhausted",
                "9", "failed_precondition",
                "12", "unimplemented",
                "14", "unavailable");

        String code = "";
        String message = "";
        Wire.@Nullable ErrorInfo info;

        void read(JsonParser in) throws IOException {
            for (Json.beginObject(in); Json.nextField(in); ) {
                switch (in.currentName()) {
                    case "error" -> read(in);
                    case "code" -> code = CODES.getOrDefault(Json.readString(in), in.getText());
                    case "message" -> message = Json.readString(in);
                    case "details" -> {
                        for (Json.beginArray(in); Json.nextItem(in); ) {
                            read(in);
                        }
                    }
                    case "debug", "info" -> {
                        Wire.ErrorInfo found = Wire.ErrorInfo.read(in);
                        info = found.reason == Wire.ErrorReason.UNSPECIFIED ? info : found;
                    }
                    default -> in.skipChildren();
                }
            }
        }
    }
}
