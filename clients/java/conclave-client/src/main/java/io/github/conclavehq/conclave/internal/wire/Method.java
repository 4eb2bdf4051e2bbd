package io.github.conclavehq.conclave.internal.wire;

/** A call of the API, such as KVService/Put, and whether its request has a namespace and a request ID. */
public record Method(String path, boolean namespaced, boolean identified, boolean readOnly) {
    public String name() {
        return path.substring(path.indexOf('/') + 1);
    }
}
