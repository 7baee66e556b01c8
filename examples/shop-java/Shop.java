import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.TimeZone;
import java.util.concurrent.Executors;

/**
 * A shop with its orders in MariaDB. It creates orders, publishes their IDs, implements Overdue's contract orders/1, and receives events
 * about its orders. The settings are environment variables; README.md lists them.
 */
public final class Shop {
    private static final int BODY_BYTES_MAX = 256 * 1024;

    private final Signatures signatures;
    private final Orders orders;
    private final Timeouts timeouts;
    /** Name of the contract rule that the shop breaks on purpose, to show that `overdue shop verify` detects it. */
    private final String fault;
    private final boolean probes;
    private final int itemsMax;
    private volatile long delayMs;

    private Shop(Signatures signatures, Orders orders, Timeouts timeouts, String fault, boolean probes, int itemsMax,
            long delayMs) {
        this.signatures = signatures;
        this.orders = orders;
        this.timeouts = timeouts;
        this.fault = fault;
        this.probes = probes;
        this.itemsMax = itemsMax;
        this.delayMs = delayMs;
    }

    public static void main(String[] arguments) throws Exception {
        // The driver converts times to the local time zone, which lacks an hour when daylight saving time begins.
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        String fault = setting("SHOP_FAULT", "");
        Orders orders = new Orders(setting("SHOP_DATABASE_URL", null), fault);
        String broker = setting("OVERDUE_AMQP_URL", "");
        Timeouts timeouts = broker.isEmpty() ? null : new Timeouts(broker);
        Signatures signatures = new Signatures(setting("SHOP_KEY_ID", "overdue"), setting("SHOP_SECRET", null));
        Shop shop = new Shop(signatures, orders, timeouts, fault, !setting("SHOP_PROBES", "").isEmpty(),
                Integer.parseInt(setting("SHOP_ITEMS_MAX", "512")), Long.parseLong(setting("SHOP_DELAY_MS", "0")));
        InetSocketAddress address = new InetSocketAddress("127.0.0.1", Integer.parseInt(setting("SHOP_PORT", "8090")));
        // Without this setting, each answer is delayed by 40 ms until the client has acknowledged the headers.
        System.setProperty("sun.net.httpserver.nodelay", "true");
        HttpServer server = HttpServer.create(address, 256);
        server.setExecutor(Executors.newFixedThreadPool(64));
        server.createContext("/overdue/", shop::contract);
        server.createContext("/shop/", shop::own);
        if (timeouts != null) {
            timeouts.listen(orders);
        }
        server.start();
        System.out.println("the shop listens at http://127.0.0.1:" + server.getAddress().getPort());
    }

    private static String setting(String name, String usual) {
        String value = System.getenv(name);
        if (value == null && usual == null) {
            System.err.println("set " + name);
            System.exit(2);
        }
        return value == null ? usual : value;
    }

    /** Handles Overdue's calls. */
    private void contract(HttpExchange exchange) throws IOException {
        try (exchange) {
            byte[] body = exchange.getRequestBody().readNBytes(BODY_BYTES_MAX + 1);
            if (body.length > BODY_BYTES_MAX) {
                answer(exchange, 413, new JsonObject());
                return;
            }
            if (!signatures.isGenuine(exchange, body, fault)) {
                answer(exchange, 401, new JsonObject());
                return;
            }
            pause(delayMs);
            JsonObject answer;
            try {
                JsonObject request = JsonParser.parseString(new String(body, StandardCharsets.UTF_8)).getAsJsonObject();
                answer = answerTo(exchange.getRequestURI().getPath().substring("/overdue".length()), request);
            } catch (JsonParseException | IllegalStateException | NullPointerException | java.time.DateTimeException error) {
                answer(exchange, 400, new JsonObject());
                return;
            } catch (SQLException error) {
                // 503 makes Overdue wait with all orders. If a single order may be the cause, for example because it is locked, answer
                // 500: Overdue then sends smaller requests until it has found that order.
                boolean notNow = Orders.isNotNow(error);
                System.err.println((notNow ? "temporary database error: " : "request failed: ") + error.getMessage());
                if (notNow) {
                    exchange.getResponseHeaders().set("Retry-After", "1");
                }
                answer(exchange, notNow ? 503 : 500, new JsonObject());
                return;
            }
            if (answer == null) {
                answer(exchange, 404, new JsonObject());
            } else if (answer.has("too_large")) {
                answer(exchange, 413, new JsonObject());
            } else {
                answer(exchange, 207, answer);
            }
        }
    }

    /** Returns the answer, or null if the call does not exist. */
    private JsonObject answerTo(String path, JsonObject request) throws SQLException {
        JsonObject answer = new JsonObject();
        answer.addProperty("now", Instant.now().toString());
        JsonArray items = request.has("ids") ? request.getAsJsonArray("ids") : request.getAsJsonArray("items");
        if (items != null && items.size() > itemsMax) {
            answer.addProperty("too_large", true);
            return answer;
        }
        switch (path) {
            case "/describe":
                JsonArray contracts = new JsonArray();
                contracts.add("orders/1");
                JsonArray features = new JsonArray();
                features.add("overdue");
                features.add("note");
                features.add("revive");
                if (probes) {
                    features.add("probe");
                    features.add("probe-payment");
                }
                answer.add("contracts", contracts);
                answer.add("features", features);
                answer.addProperty("items_max", itemsMax);
                answer.addProperty("clock", Instant.now().toString());
                return answer;
            case "/orders/load":
                answer.add("items", orders.load(texts(items)));
                return answer;
            case "/orders/settle":
                answer.add("items", orders.settle(items));
                return answer;
            case "/orders/overdue":
                answer.add("items", orders.overdue(request));
                return answer;
            case "/orders/note":
                answer.add("items", new JsonArray());
                return answer;
            case "/probe":
                if (!probes) {
                    return null;
                }
                return probe(items, answer);
            default:
                return null;
        }
    }

    private JsonObject probe(JsonArray items, JsonObject answer) throws SQLException {
        JsonArray made = new JsonArray();
        if (items.size() > 0) {
            List<String> ids = new ArrayList<>();
            for (JsonElement element : items) {
                String id = element.getAsJsonObject().get("id").getAsString();
                ids.add(id);
                JsonObject item = new JsonObject();
                item.addProperty("id", id);
                item.addProperty("outcome", "done");
                made.add(item);
            }
            JsonObject first = items.get(0).getAsJsonObject();
            if (first.has("begin_payment")) {
                orders.beginPayment(ids.get(0));
                answer.add("items", made);
                return answer;
            }
            Instant deadline = java.time.OffsetDateTime.parse(first.get("payment_deadline").getAsString()).toInstant();
            orders.create(ids, Orders.PROBE_SKU, deadline, first.get("amount_minor").getAsLong(), first.get("currency").getAsString());
        }
        answer.add("items", made);
        answer.add("stock", orders.stock(Orders.PROBE_SKU));
        return answer;
    }

    /** Handles the shop's own calls: customers create orders, and the tests read the audit. */
    private void own(HttpExchange exchange) throws IOException {
        try (exchange) {
            try {
                ownCall(exchange);
            } catch (Exception error) {
                System.err.println("request failed: " + error);
                answer(exchange, 503, new JsonObject());
            }
        }
    }

    private void ownCall(HttpExchange exchange) throws Exception {
        JsonObject request = new JsonObject();
        byte[] body = exchange.getRequestBody().readAllBytes();
        if (body.length > 0) {
            request = JsonParser.parseString(new String(body, StandardCharsets.UTF_8)).getAsJsonObject();
        }
        switch (exchange.getRequestURI().getPath()) {
            case "/shop/orders":
                List<String> ids = texts(request.getAsJsonArray("ids"));
                Instant deadline = Instant.now().plusMillis(request.get("payable_for_ms").getAsLong());
                orders.create(ids, "tea", deadline, 1999, "CNY");
                // Publish after the commit. If publishing fails, keep the orders: Overdue finds them through /orders/overdue.
                if (timeouts != null && request.has("lane")) {
                    try {
                        timeouts.publish(request.get("lane").getAsString(), ids);
                    } catch (Exception error) {
                        System.err.println("not published: " + error);
                    }
                }
                answer(exchange, 201, new JsonObject());
                break;
            case "/shop/delay":
                delayMs = request.get("ms").getAsLong();
                answer(exchange, 200, new JsonObject());
                break;
            case "/shop/books":
                answer(exchange, 200, orders.books());
                break;
            default:
                answer(exchange, 404, new JsonObject());
        }
    }

    private void answer(HttpExchange exchange, int status, JsonObject answer) throws IOException {
        byte[] body = answer.toString().getBytes(StandardCharsets.UTF_8);
        exchange.getResponseHeaders().set("Content-Type", "application/json");
        if (!fault.equals("unsigned-answers")) {
            signatures.signAnswer(exchange, status, body, fault);
        }
        exchange.sendResponseHeaders(status, body.length);
        exchange.getResponseBody().write(body);
    }

    private static List<String> texts(JsonArray items) {
        List<String> texts = new ArrayList<>();
        items.forEach(item -> texts.add(item.getAsString()));
        return texts;
    }

    private static void pause(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
        }
    }
}
