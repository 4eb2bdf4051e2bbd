package io.github.conclavehq.conclave.internal.util;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/** Makes TLS contexts from PEM files. It reads them for each connection, and keeps the last valid ones. */
public final class Certificates implements Supplier<SSLContext> {
    private static final int MAX_FILE_BYTES = 4 << 20;
    private static final Pattern KEY =
            Pattern.compile("-----BEGIN (RSA |EC |)PRIVATE KEY-----([\\sA-Za-z0-9+/=]+)-----END");

    private final @Nullable Path ca;
    private final @Nullable Path cert;
    private final @Nullable Path key;
    private final Consumer<String> warn;
    private volatile Loaded loaded;

    private record Loaded(List<String> texts, SSLContext context) {}

    public Certificates(@Nullable Path ca, @Nullable Path cert, @Nullable Path key, Consumer<String> warn) {
        Args.require(
                (cert == null) == (key == null), "set both the certificate and its key (CONCLAVE_CERT, CONCLAVE_KEY)");
        this.ca = ca;
        this.cert = cert;
        this.key = key;
        this.warn = warn;
        try {
            loaded = load(readAll());
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalArgumentException("cannot load the TLS files: " + e, e);
        }
    }

    @Override
    public SSLContext get() {
        try {
            List<String> texts = readAll();
            if (!texts.equals(loaded.texts())) {
                loaded = load(texts);
            }
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            warn.accept("cannot load the TLS files again, so the last valid ones stay in use: " + e);
        }
        return loaded.context();
    }

    private List<String> readAll() throws IOException {
        return List.of(read(ca, MAX_FILE_BYTES), read(cert, MAX_FILE_BYTES), read(key, MAX_FILE_BYTES));
    }

    /** Reads a small file without a channel, which an interrupt would close. */
    public static String read(@Nullable Path file, int maxBytes) throws IOException {
        if (file == null) {
            return "";
        }
        if (!Files.isRegularFile(file) || Files.size(file) > maxBytes) {
            throw new IOException(file + " must be a regular file of at most " + maxBytes / 1024 + " KiB");
        }
        try (InputStream in = new FileInputStream(file.toFile())) {
            String text = new String(in.readNBytes(maxBytes), StandardCharsets.ISO_8859_1);
            return text.replace("\u00ef\u00bb\u00bf", ""); // byte order marks, also those of concatenated files
        }
    }

    private Loaded load(List<String> texts) throws IOException, GeneralSecurityException {
        TrustManager[] trusted = null;
        if (ca != null) {
            KeyStore store = emptyStore();
            for (Certificate authority : certificates(ca, texts.get(0))) {
                store.setCertificateEntry("ca" + store.size(), authority);
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            factory.init(store);
            trusted = factory.getTrustManagers();
        }
        KeyManager[] own = null;
        if (cert != null) {
            Certificate[] chain = certificates(cert, texts.get(1));
            KeyStore store = emptyStore();
            store.setKeyEntry("client", privateKey(texts.get(2), chain[0].getPublicKey()), new char[0], chain);
            KeyManagerFactory factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
            factory.init(store, new char[0]);
            own = factory.getKeyManagers();
        }
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(own, trusted, null);
        return new Loaded(texts, context);
    }

    /** The store is only in memory. The default type would spend time on a key derivation. */
    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static Certificate[] certificates(Path file, String pem) throws GeneralSecurityException {
        // The file may also have a key.
        byte[] bytes = pem.replaceAll("-----BEGIN (?!CERTIFICATE)[^-]+-----[^-]+-----END[^-]+-----\\s*", "")
                .getBytes(StandardCharsets.ISO_8859_1);
        Certificate[] all = CertificateFactory.getInstance("X.509")
                .generateCertificates(new ByteArrayInputStream(bytes))
                .toArray(new Certificate[0]);
        if (all.length == 0) {
            throw new GeneralSecurityException(file + " has no certificate");
        }
        return all;
    }

    private PrivateKey privateKey(String pem, PublicKey certified) throws GeneralSecurityException {
        Matcher found = KEY.matcher(pem);
        if (!found.find()) {
            throw new GeneralSecurityException(key + " has no unencrypted private key in PEM format");
        }
        byte[] der = Base64.getMimeDecoder().decode(found.group(2));
        if (!found.group(1).isEmpty()) {
            der = toPkcs8(der, certified.getEncoded());
        }
        String algorithm = certified.getAlgorithm();
        PrivateKey parsed = KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(der));
        Signature signature = Signature.getInstance(
                Map.of("RSA", "SHA256withRSA", "EC", "SHA256withECDSA").getOrDefault(algorithm, algorithm));
        signature.initSign(parsed);
        signature.update((byte) 0); // JDK 17 cannot verify an empty message with Ed25519
        byte[] signed = signature.sign();
        signature.initVerify(certified);
        signature.update((byte) 0);
        if (!signature.verify(signed)) {
            throw new GeneralSecurityException(key + " is not the key of " + cert);
        }
        return parsed;
    }

    /** Wraps a PKCS #1 or SEC 1 key, which Java cannot read, with the algorithm identifier of its public key. */
    private static byte[] toPkcs8(byte[] key, byte[] publicKey) {
        int start = publicKey[1] < 0 ? 2 + (publicKey[1] & 0x7f) : 2;
        int length = 2 + publicKey[start + 1];
        byte[] version = {2, 1, 0};
        byte[] octets = element(4, key);
        return element(
                0x30,
                ByteBuffer.allocate(version.length + length + octets.length)
                        .put(version)
                        .put(publicKey, start, length)
                        .put(octets)
                        .array());
    }

    /** Encodes a DER element of less than 64 KiB. */
    private static byte[] element(int tag, byte[] content) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (content.length > 255) {
            out.write(0x82);
            out.write(content.length >> 8);
        } else if (content.length > 127) {
            out.write(0x81);
        }
        out.write(content.length);
        out.writeBytes(content);
        return out.toByteArray();
    }
}
