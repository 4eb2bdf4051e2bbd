package io.github.conclavehq.conclave;

/** A call of the API, such as KVService/Put, and whether its request has a namespace and a request ID. */
record Method(String path, boolean namespaced, boolean identified, boolean readOnly) {
    String name() {
        return path.substring(path.indexOf('/') + 1);
    }
}
