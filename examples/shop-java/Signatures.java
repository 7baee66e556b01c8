import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.Base64;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Signs and verifies calls with HMAC-SHA256, over the four lines that docs/reference/order-service.md describes. */
final class Signatures {
    private static final long AGE_MAX_S = 300;

    private final String keyId;
    private final byte[] secret;
    /** Received nonces, with the time of each in seconds. */
    private final Map<String, Long> seen = new ConcurrentHashMap<>();

    Signatures(String keyId, String secret) {
        if (secret.getBytes(StandardCharsets.UTF_8).length < 32) {
            throw new IllegalArgumentException("SHOP_SECRET must have 32 bytes or more");
        }
        this.keyId = keyId;
        this.secret = secret.getBytes(StandardCharsets.UTF_8);
    }

    String sign(String first, String timestamp, String nonce, byte[] body) {
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(secret, "HmacSHA256"));
            mac.update((first + "\n" + timestamp + "\n" + nonce + "\n").getBytes(StandardCharsets.UTF_8));
            mac.update(body);
            mac.update((byte) '\n');
            return Base64.getEncoder().encodeToString(mac.doFinal());
        } catch (GeneralSecurityException error) {
            throw new IllegalStateException(error);
        }
    }

    /** Returns true if the signature is valid, the request is recent, and its nonce is new. */
    boolean isGenuine(HttpExchange exchange, byte[] body, String fault) {
        if (fault.equals("no-signature")) {
            return true;
        }
        Headers headers = exchange.getRequestHeaders();
        String timestamp = headers.getFirst("Overdue-Timestamp");
        String nonce = headers.getFirst("Overdue-Nonce");
        String signature = headers.getFirst("Overdue-Signature");
        if (timestamp == null || nonce == null || signature == null || !keyId.equals(headers.getFirst("Overdue-Key-Id"))) {
            return false;
        }
        // The signature covers the path exactly as it was sent, so it must not be decoded.
        String first = exchange.getRequestMethod() + " " + exchange.getRequestURI().getRawPath();
        byte[] expected = sign(first, timestamp, nonce, body).getBytes(StandardCharsets.UTF_8);
        // `MessageDigest.isEqual` compares in constant time.
        if (!MessageDigest.isEqual(expected, signature.getBytes(StandardCharsets.UTF_8))) {
            return false;
        }
        long now = Instant.now().getEpochSecond();
        if (!fault.equals("stale") && Math.abs(now - Long.parseLong(timestamp)) >= AGE_MAX_S) {
            return false;
        }
        seen.values().removeIf(at -> now - at > 2 * AGE_MAX_S);
        return seen.putIfAbsent(nonce, now) == null || fault.equals("replays");
    }

    /** Signs an answer. The signature includes the nonce of the request. */
    void signAnswer(HttpExchange exchange, int status, byte[] body, String fault) {
        String timestamp = Long.toString(Instant.now().getEpochSecond());
        String nonce = fault.equals("same-nonce") ? "always-this" : UUID.randomUUID().toString();
        String first = status + " " + exchange.getRequestHeaders().getFirst("Overdue-Nonce");
        Headers headers = exchange.getResponseHeaders();
        headers.set("Overdue-Timestamp", timestamp);
        headers.set("Overdue-Nonce", nonce);
        headers.set("Overdue-Signature", sign(first, timestamp, nonce, body));
    }
}
