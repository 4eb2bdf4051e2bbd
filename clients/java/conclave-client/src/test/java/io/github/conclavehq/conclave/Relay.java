package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Threads;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;

/** A TCP proxy for the test node, which counts connections and injects faults. */
final class Relay implements AutoCloseable {
    /** Whether it responds to an upgrade like a proxy that does not support one. */
    volatile boolean plain;
    /** Whether it accepts new connections, and never responds on them. */
    volatile boolean silent;
    /** Sees each piece that a client sends. While it matches, that connection is not read any further. */
    volatile Predicate<String> holds = sent -> false;

    private final ServerSocket listener = new ServerSocket(0, 1000, InetAddress.getLoopbackAddress());
    private final Set<Socket> clients = ConcurrentHashMap.newKeySet();
    private final Executor pool = Threads.pool(Threads.daemons("relay"));

    Relay() throws IOException {
        pool.execute(this::accept);
    }

    String url() {
        return "http://127.0.0.1:" + listener.getLocalPort();
    }

    int connections() {
        return clients.size();
    }

    private void accept() {
        try {
            while (true) {
                Socket client = listener.accept();
                clients.add(client);
                pool.execute(() -> serve(client));
            }
        } catch (IOException e) {
            // The relay is closed.
        }
    }

    private void serve(Socket client) {
        URI target = URI.create(TestNode.URL);
        try (client;
                Socket node = new Socket(target.getHost(), target.getPort())) {
            if (silent) {
                client.getInputStream().transferTo(OutputStream.nullOutputStream());
                return;
            }
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);
            pool.execute(() -> respond(node, client));
            InputStream in = client.getInputStream();
            byte[] buffer = new byte[64 << 10];
            for (int n = in.read(buffer); n > 0; n = in.read(buffer)) {
                String sent = new String(buffer, 0, n, StandardCharsets.ISO_8859_1);
                if (plain && sent.startsWith("GET ")) {
                    client.getOutputStream().write("HTTP/1.1 403 Forbidden\r\n\r\n".getBytes(StandardCharsets.UTF_8));
                    return;
                }
                while (holds.test(sent) && !client.isClosed()) {
                    LockSupport.parkNanos(5_000_000);
                }
                node.getOutputStream().write(buffer, 0, n);
            }
        } catch (IOException e) {
            // One side has closed the connection.
        } finally {
            clients.remove(client);
        }
    }

    private static void respond(Socket node, Socket client) {
        try (OutputStream out = client.getOutputStream()) {
            node.getInputStream().transferTo(out);
        } catch (IOException e) {
            // One side has closed the connection.
        }
    }

    void cut() throws IOException {
        for (Socket client : clients) {
            client.close();
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        cut();
    }
}
