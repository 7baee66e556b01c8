import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;

/** Overdue's hook in Spring; see docs/reference/hooks.md. Adapt the query for the order, and the calls of OrderService. */
@RestController
public class OverdueHook {
    private static final int KEY_BYTES_MIN = 24;
    private static final long AGE_MAX_S = 300;
    private static final String DONE = "{}";
    private static final String LATER = "{\"outcome\":\"later\"}";

    private final ObjectMapper json = new ObjectMapper();
    private final JdbcTemplate jdbc;
    private final TransactionTemplate transactions;
    private final OrderService orders;
    private final SecretKeySpec key;

    public OverdueHook(JdbcTemplate jdbc, TransactionTemplate transactions, OrderService orders,
            @Value("${OVERDUE_SHOP_HOOK_KEY}") String key) {
        byte[] secret = Base64.getDecoder().decode(key.replaceFirst("^whsec_", ""));
        if (secret.length < KEY_BYTES_MIN) {
            throw new IllegalArgumentException("set OVERDUE_SHOP_HOOK_KEY to one whsec_ key that Overdue has too");
        }

        this.jdbc = jdbc;
        this.transactions = transactions;
        this.orders = orders;
        this.key = new SecretKeySpec(secret, "HmacSHA256");
    }

    /** Takes the body as bytes, because the signature covers them exactly. An exception rolls back and returns 500. */
    @PostMapping("/overdue")
    public ResponseEntity<String> handle(
            @RequestHeader(name = "webhook-id", defaultValue = "") String id,
            @RequestHeader(name = "webhook-timestamp", defaultValue = "0") long timestamp,
            @RequestHeader(name = "webhook-signature", defaultValue = "") String signatures,
            @RequestBody byte[] body) throws GeneralSecurityException, IOException {
        if (!isSigned(id, timestamp, signatures, body)) {
            return ResponseEntity.status(HttpStatus.UNAUTHORIZED).build();
        }

        JsonNode request = json.readTree(body);
        boolean isForOrder = Arrays.asList("close", "pay").contains(request.path("action").asText());
        return ResponseEntity.ok(isForOrder ? transactions.execute(transaction -> closeOrPay(request)) : DONE);
    }

    /** Locks the order, changes it unless it is paid or cancelled, and returns the body of the response. */
    private String closeOrPay(JsonNode request) {
        long orderId = request.path("order_id").asLong();
        List<Map<String, Object>> rows =
                jdbc.queryForList("select status, stripe_id from orders where id = ? for update", orderId);
        if (rows.isEmpty() || !"new".equals(rows.get(0).get("status"))) {
            return DONE;
        }

        if (request.path("action").asText().equals("pay")) {
            orders.pay(orderId, request.path("receipt").path("transaction_id").asText());
            return DONE;
        }

        // The customer may have begun a payment since Overdue closed the order's trades.
        Object trade = rows.get(0).get("stripe_id");
        if (trade != null && !request.path("trades").findValuesAsText("trade_no").contains(trade)) {
            return LATER;
        }

        orders.cancel(orderId);
        return DONE;
    }

    private boolean isSigned(String id, long timestamp, String signatures, byte[] body)
            throws GeneralSecurityException {
        Mac mac = Mac.getInstance("HmacSHA256");
        mac.init(key);
        mac.update(utf8(id + "." + timestamp + "."));
        byte[] expected = utf8("v1," + Base64.getEncoder().encodeToString(mac.doFinal(body)));

        boolean isRecent = Math.abs(Instant.now().getEpochSecond() - timestamp) <= AGE_MAX_S;
        return isRecent && Arrays.stream(signatures.split(" "))
                .anyMatch(signature -> MessageDigest.isEqual(expected, utf8(signature)));
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
