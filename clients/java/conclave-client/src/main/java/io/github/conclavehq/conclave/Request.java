package io.github.conclavehq.conclave;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** The request of a call whose response has the type O. */
abstract class Request<O> extends Message {
    String namespace = "";
    Wire.@Nullable RequestId requestId;
    Traffic traffic = Traffic.CALL;
    /** Whether it continues a wait that has had its turn at a {@link Gate}. */
    volatile boolean resumed;

    abstract Method method();

    abstract O response(JsonParser in) throws IOException;
}
