package io.github.conclavehq.conclave.internal.wire;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import io.github.conclavehq.conclave.internal.util.Args;
import java.io.IOException;
import java.io.StringWriter;
import java.util.HashSet;
import java.util.Set;

/** A request that the application has written in JSON. Its response is JSON text too. */
public final class RawRequest extends Request<String> {
    private final Method method;
    private final String json;

    public RawRequest(String path, String json) {
        Method known = Wire.unary(path);
        Args.require(known != null, "the API has no unary call \"" + path + "\"; name one such as KVService/Get");
        this.json = json;
        Set<String> fields = new HashSet<>();
        try (JsonParser in = Json.FACTORY.createParser(json)) {
            in.nextToken();
            for (Json.beginObject(in); Json.nextField(in); in.skipChildren()) {
                fields.add(in.currentName());
            }
            Args.require(in.nextToken() == null, "the request must be one JSON object");
        } catch (IOException e) {
            throw new IllegalArgumentException("the request must be a JSON object: " + e.getMessage(), e);
        }
        Args.require(
                !fields.contains("requestId") && !fields.contains("request_id"),
                "the client sets the request ID; remove it from the request");
        boolean namespaced = known.namespaced() && !fields.contains("namespace");
        method = new Method(path, namespaced, known.identified(), known.readOnly());
    }

    @Override
    public Method method() {
        return method;
    }

    @Override
    void writeFields(JsonGenerator out) throws IOException {
        if (!namespace.isEmpty()) {
            out.writeStringField("namespace", namespace);
        }
        if (requestId != null) {
            out.writeFieldName("requestId");
            requestId.write(out);
        }
        try (JsonParser in = Json.FACTORY.createParser(json)) {
            in.nextToken();
            while (Json.nextField(in)) {
                out.writeFieldName(in.currentName());
                out.copyCurrentStructure(in);
            }
        }
    }

    @Override
    String response(JsonParser in) throws IOException {
        StringWriter text = new StringWriter();
        try (JsonGenerator out = Json.FACTORY.createGenerator(text)) {
            Json.beginObject(in);
            out.copyCurrentStructure(in);
        }
        return text.toString();
    }
}
