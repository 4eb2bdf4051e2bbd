package io.github.conclavehq.conclave.internal.transport;

import com.fasterxml.jackson.core.JsonParser;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Json;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The JSON messages of a pipeline, which pipeline.proto describes. */
final class Frames {
    static final byte[] EMPTY = {'{', '}'};

    private Frames() {}

    /** A reply. Its caller decodes it, so that neither a large nor an invalid one affects the others. */
    static final class Reply {
        long callId;
        byte[] response = EMPTY;
        byte @Nullable [] error;
        boolean more;
        long cost;

        @Nullable
        String leader;
    }

    /** A message of the node, with the error that ends the connection. */
    record Received(List<Reply> replies, byte @Nullable [] ended) {}

    static String cancel(long id) {
        return "{\"callId\":" + id + ",\"cancel\":true}";
    }

    static String done(long id, long cost) {
        return "{\"callId\":" + id + ",\"done\":" + cost + "}";
    }

    /** Returns a frame with its prefix. Without any content, it is a ping. */
    static byte[] encode(List<String> notes, List<Exchange> calls) {
        ByteArrayOutputStream out = new ByteArrayOutputStream(512);
        out.writeBytes(new byte[Connection.PREFIX_BYTES]);
        String separator = "{\"calls\":[";
        for (String note : notes) {
            write(out, separator + note);
            separator = ",";
        }
        double now = Time.ms();
        for (Exchange call : calls) {
            double leftMs = Math.max(1, call.deadline - now);
            write(
                    out,
                    separator + "{\"callId\":" + call.id + ",\"procedure\":\"/conclave.v1."
                            + call.request.method().path()
                            + (leftMs < Integer.MAX_VALUE ? "\",\"timeoutMs\":" + (long) leftMs : "\"")
                            + ",\"request\":");
            out.writeBytes(call.body);
            out.write('}');
            separator = ",";
        }
        write(out, notes.isEmpty() && calls.isEmpty() ? "{}" : "]}");
        byte[] frame = out.toByteArray();
        ByteBuffer.wrap(frame).putInt(1, frame.length - Connection.PREFIX_BYTES);
        return frame;
    }

    private static void write(ByteArrayOutputStream out, String text) {
        out.writeBytes(text.getBytes(StandardCharsets.ISO_8859_1));
    }

    static Received decode(byte[] frame) throws IOException {
        List<Reply> replies = new ArrayList<>();
        List<String> leaders = new ArrayList<>();
        byte[] ended = null;
        try (JsonParser in = Json.FACTORY.createParser(frame)) {
            in.nextToken();
            for (Json.beginObject(in); Json.nextField(in); ) {
                switch (in.currentName()) {
                    case "replies" -> {
                        for (Json.beginArray(in); Json.nextItem(in); ) {
                            replies.add(reply(in, frame));
                        }
                    }
                    case "leaderUrls" -> {
                        for (Json.beginArray(in); Json.nextItem(in); ) {
                            leaders.add(Json.readString(in));
                        }
                    }
                    case "ended" -> ended = object(in, frame);
                    default -> in.skipChildren();
                }
            }
        }
        if (!leaders.isEmpty()) {
            String leader = String.join(",", leaders);
            replies.forEach(reply -> reply.leader = leader);
        }
        return new Received(replies, ended);
    }

    private static Reply reply(JsonParser in, byte[] frame) throws IOException {
        Reply reply = new Reply();
        for (Json.beginObject(in); Json.nextField(in); ) {
            switch (in.currentName()) {
                case "callId" -> reply.callId = in.getLongValue();
                case "response" -> reply.response = object(in, frame);
                case "error" -> reply.error = object(in, frame);
                case "more" -> reply.more = in.getBooleanValue();
                case "cost" -> reply.cost = in.getLongValue();
                default -> in.skipChildren();
            }
        }
        return reply;
    }

    /** Returns a copy of the current object's text, so that an unread reply does not retain its whole frame. */
    private static byte[] object(JsonParser in, byte[] frame) throws IOException {
        Json.beginObject(in);
        int start = (int) in.currentLocation().getByteOffset() - 1;
        in.skipChildren();
        return Arrays.copyOfRange(frame, start, (int) in.currentLocation().getByteOffset());
    }
}
