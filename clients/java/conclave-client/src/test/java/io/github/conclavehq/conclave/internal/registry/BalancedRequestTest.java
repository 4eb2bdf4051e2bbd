package io.github.conclavehq.conclave.internal.registry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.ConnectException;
import java.net.InetAddress;
import java.net.URI;
import org.junit.jupiter.api.Test;

final class BalancedRequestTest {
    private static String at(String url, String address, String ip) throws ConnectException {
        return BalancedRequest.at(URI.create(url), address, host -> InetAddress.getByName(ip))
                .toString();
    }

    @Test
    void resolvesOnlyAHostNameWithAnUnderscore() throws ConnectException {
        assertEquals("http://127.0.0.1:80/a%2Fb?x", at("http://users/a%2Fb?x", "shop_users_1:80", "127.0.0.1"));
        assertEquals("http://[0:0:0:0:0:0:0:1]:80/", at("http://users/", "shop_users_1:80", "::1"));
        assertEquals("http://shop-users-1:80/", at("http://users/", "shop-users-1:80", "::1"));
        String message = assertThrows(ConnectException.class, () -> at("https://users/", "shop_users_1:80", "::1"))
                .getMessage();
        assertTrue(message.contains("underscore"), message);
    }
}
