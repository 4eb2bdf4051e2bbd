package io.github.conclavehq.conclave.internal.wire;

import com.fasterxml.jackson.core.JsonGenerator;
import java.io.IOException;

/** A message of the API. The generated class Wire has the subclasses. */
public abstract class Message {
    abstract void writeFields(JsonGenerator out) throws IOException;

    final void write(JsonGenerator out) throws IOException {
        out.writeStartObject();
        writeFields(out);
        out.writeEndObject();
    }
}
