import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;

/** Stores the orders and the stock of the shop in MariaDB. */
final class Orders {
    /** Prefix of the keys of late payments. Overdue refunds them, so they must never revive their order. */
    private static final String LATE = "late:";

    static final String PROBE_SKU = "overdue-probe";
    private static final DateTimeFormatter RFC3339 = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSSSSS'Z'");

    private final String url;
    private final String fault;
    private final BlockingQueue<Connection> idle = new ArrayBlockingQueue<>(32);

    /** Statements that run in one transaction. */
    interface Work<T> {
        T in(Connection connection) throws SQLException;
    }

    Orders(String url, String fault) throws SQLException {
        this.url = url;
        this.fault = fault;
        transaction(connection -> {
            try (Statement statement = connection.createStatement()) {
                statement.execute("create table if not exists inventory (sku varchar(64) collate utf8mb4_bin primary key,"
                        + " available bigint not null, reserved bigint not null default 0)");
                statement.execute("create table if not exists orders (id varchar(128) collate utf8mb4_bin primary key,"
                        + " status varchar(16) not null default 'pending', payment_deadline datetime(6) not null,"
                        + " revision bigint not null default 1, amount_minor bigint not null, currency char(3) not null,"
                        + " sku varchar(64) collate utf8mb4_bin not null, quantity bigint not null,"
                        + " transaction_id varchar(255) collate utf8mb4_bin, key by_deadline (status, payment_deadline, id))");
                statement.execute("create table if not exists overdue_keys (id varchar(512) collate utf8mb4_bin primary key,"
                        + " order_id varchar(128) collate utf8mb4_bin not null)");
                statement.execute("create table if not exists events (id varchar(255) collate utf8mb4_bin primary key,"
                        + " type varchar(64) not null, subject varchar(128) collate utf8mb4_bin not null)");
                statement.execute("insert ignore into inventory values ('tea', 1000000, 0), ('" + PROBE_SKU + "', 1000000, 0)");
            }
            return null;
        });
    }

    <T> T transaction(Work<T> work) throws SQLException {
        Connection connection = idle.poll();
        if (connection == null || !connection.isValid(1)) {
            connection = DriverManager.getConnection(url);
            connection.setAutoCommit(false);
            connection.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
            // Must be shorter than the 5 s that Overdue waits for an answer.
            try (Statement statement = connection.createStatement()) {
                statement.execute("set innodb_lock_wait_timeout = 2");
            }
        }
        boolean good = false;
        try {
            T result = work.in(connection);
            connection.commit();
            good = true;
            return result;
        } catch (SQLException error) {
            try {
                connection.rollback();
                good = true;
            } catch (SQLException lost) {
                error.addSuppressed(lost);
            }
            throw error;
        } finally {
            if (!good || !idle.offer(connection)) {
                connection.close();
            }
        }
    }

    /** Creates orders of one item each and reserves their stock, in one transaction. */
    void create(List<String> ids, String sku, Instant deadline, long amountMinor, String currency) throws SQLException {
        transaction(connection -> {
            try (PreparedStatement insert = connection.prepareStatement("insert into orders"
                    + " (id, payment_deadline, amount_minor, currency, sku, quantity) values (?, ?, ?, ?, ?, 1)")) {
                for (String id : ids) {
                    insert.setString(1, id);
                    insert.setObject(2, LocalDateTime.ofInstant(deadline.truncatedTo(ChronoUnit.MICROS), ZoneOffset.UTC));
                    insert.setLong(3, amountMinor);
                    insert.setString(4, currency);
                    insert.setString(5, sku);
                    insert.addBatch();
                }
                insert.executeBatch();
            }
            move(connection, Map.of(sku, new long[] {-ids.size(), ids.size()}));
            return null;
        });
    }

    /** Call this before the customer pays. It changes the revision, so that Overdue cannot close the order by an older copy. */
    void beginPayment(String id) throws SQLException {
        transaction(connection -> {
            try (PreparedStatement update = connection.prepareStatement(
                    "update orders set revision = revision + ? where id = ? and status = 'pending'")) {
                update.setInt(1, fault.equals("payment-unseen") ? 0 : 1);
                update.setString(2, id);
                if (update.executeUpdate() == 0) {
                    throw new SQLException("order " + id + " is not pending: no payment may begin");
                }
            }
            return null;
        });
    }

    JsonArray load(List<String> ids) throws SQLException {
        Map<String, Row> rows = transaction(connection -> rows(connection, ids, ""));
        JsonArray items = new JsonArray();
        for (String id : new java.util.LinkedHashSet<>(ids)) {
            Row row = rows.get(id);
            if (row == null && fault.equals("silent")) {
                continue;
            }
            JsonObject item = new JsonObject();
            item.addProperty("id", id);
            item.addProperty("status", row == null ? "unknown" : row.status);
            if (row != null) {
                item.addProperty("payment_deadline", row.deadline);
                item.addProperty("revision", row.revision);
                item.addProperty("amount_minor", row.amountMinor);
                item.addProperty("currency", row.currency);
                // Customers pay at the shop's own counter, so Overdue must not query a gateway.
                JsonObject payment = new JsonObject();
                payment.addProperty("gateway", "none");
                item.add("payment", payment);
            }
            items.add(item);
        }
        return items;
    }

    /** Handles a whole request in one transaction: checks the conditions, and changes orders, stock and keys. */
    JsonArray settle(JsonArray wanted) throws SQLException {
        List<String> ids = new ArrayList<>();
        List<String> keys = new ArrayList<>();
        for (JsonElement item : wanted) {
            ids.add(item.getAsJsonObject().get("id").getAsString());
            keys.add(item.getAsJsonObject().get("key").getAsString());
            keys.add(LATE + item.getAsJsonObject().get("key").getAsString());
        }
        return transaction(connection -> {
            // All transactions lock orders by ascending ID, which prevents deadlocks. Read the keys only after the lock.
            Map<String, Row> rows = rows(connection, ids, fault.equals("no-lock") ? "" : " for update");
            if (fault.equals("no-lock")) {
                // Gives other requests time to read the same rows.
                pause(100);
            }
            Set<String> known = keys(connection, keys);
            Map<String, long[]> stock = new TreeMap<>();
            Set<Row> changed = Collections.newSetFromMap(new LinkedHashMap<>());
            Map<String, String> newKeys = new LinkedHashMap<>();
            JsonArray outcomes = new JsonArray();
            for (JsonElement element : wanted) {
                JsonObject item = element.getAsJsonObject();
                String key = item.get("key").getAsString();
                Row row = rows.get(item.get("id").getAsString());
                boolean revives = row != null && item.has("revive") && row.status.equals("closed") && isAvailable(connection, rows, row, stock);
                String outcome = row == null ? "unknown" : known.contains(key) ? "done" : known.contains(LATE + key) ? "late"
                        : decide(item, row, revives, stock, changed);
                if (outcome.equals("late") && !fault.equals("forgets-late") && known.add(LATE + key)) {
                    newKeys.put(LATE + key, row.id);
                }
                boolean keeps = outcome.equals("done") || (row != null && fault.equals("keeps-every-key"));
                if (keeps && known.add(key) && !fault.equals("restores-twice")) {
                    newKeys.put(key, row.id);
                }
                JsonObject answer = new JsonObject();
                answer.addProperty("id", item.get("id").getAsString());
                answer.addProperty("outcome", outcome);
                outcomes.add(answer);
            }
            write(connection, changed, newKeys);
            if (fault.equals("not-atomic")) {
                new Thread(() -> later(stock)).start();
            } else {
                move(connection, stock);
            }
            return outcomes;
        });
    }

    /** Returns true if the stock suffices for an order. Locks the stock of the whole request, by ascending SKU. */
    private static boolean isAvailable(Connection connection, Map<String, Row> rows, Row row, Map<String, long[]> stock) throws SQLException {
        long available = stock.getOrDefault(row.sku, new long[2])[0];
        try (PreparedStatement select = connection.prepareStatement("select available from inventory where sku = ? for update")) {
            for (String sku : rows.values().stream().map(other -> other.sku).distinct().sorted().toList()) {
                select.setString(1, sku);
                ResultSet found = select.executeQuery();
                available += found.next() && sku.equals(row.sku) ? found.getLong(1) : 0;
            }
        }
        return available >= row.quantity;
    }

    private String decide(JsonObject item, Row row, boolean revives, Map<String, long[]> stock, Set<Row> changed) {
        boolean closed = row.status.equals("closed") || row.status.equals("cancelled");
        if (item.get("do").getAsString().equals("close")) {
            JsonObject guard = item.getAsJsonObject("if");
            boolean pending = row.status.equals("pending") || (closed && fault.equals("restores-twice"))
                    || (row.status.equals("paid") && fault.equals("closes-paid"));
            boolean stands = pending && guard.get("status").getAsString().equals("pending")
                    && (guard.get("payment_deadline").getAsString().equals(row.deadline) || fault.equals("ignores-deadline"))
                    && (guard.get("revision").getAsString().equals(Long.toString(row.revision)) || fault.equals("ignores-revision")
                            || fault.equals("restores-twice") || fault.equals("closes-paid"));
            if (!stands) {
                return "changed";
            }
            row.status = "closed";
            add(stock, row, row.quantity, -row.quantity);
        } else {
            String transaction = item.getAsJsonObject("receipt").get("transaction_id").getAsString();
            // This payment was recorded before, so the current status does not matter.
            if (transaction.equals(row.transactionId)) {
                return "done";
            }
            if (row.status.equals("paid")) {
                return fault.equals("takes-two-payments") ? "done" : "twice";
            }
            if (closed && !revives && !fault.equals("pays-closed")) {
                return "late";
            }
            row.status = "paid";
            row.transactionId = transaction;
            add(stock, row, revives ? -row.quantity : 0, revives ? 0 : -row.quantity);
        }
        row.revision += fault.equals("keeps-revision") ? 0 : 1;
        changed.add(row);
        return "done";
    }

    /** Returns true if a retry can succeed: the database is unavailable, or has rolled back this transaction because of another one. */
    static boolean isNotNow(SQLException error) {
        String state = error.getSQLState();
        return state == null || state.startsWith("08") || state.startsWith("40");
    }

    private static void add(Map<String, long[]> stock, Row row, long available, long reserved) {
        long[] sums = stock.computeIfAbsent(row.sku, sku -> new long[2]);
        sums[0] += available;
        sums[1] += reserved;
    }

    private void write(Connection connection, Set<Row> changed, Map<String, String> newKeys) throws SQLException {
        try (PreparedStatement update = connection.prepareStatement(
                "update orders set status = ?, revision = ?, transaction_id = ? where id = ?")) {
            for (Row row : changed) {
                update.setString(1, row.status);
                update.setLong(2, row.revision);
                update.setString(3, row.transactionId);
                update.setString(4, row.id);
                update.addBatch();
            }
            update.executeBatch();
        }
        try (PreparedStatement insert = connection.prepareStatement("insert into overdue_keys (id, order_id) values (?, ?)")) {
            for (Map.Entry<String, String> key : newKeys.entrySet()) {
                insert.setString(1, key.getKey());
                insert.setString(2, key.getValue());
                insert.addBatch();
            }
            insert.executeBatch();
        }
    }

    /** Changes the stock by ascending SKU, which prevents deadlocks. */
    private static void move(Connection connection, Map<String, long[]> stock) throws SQLException {
        try (PreparedStatement update = connection.prepareStatement(
                "update inventory set available = available + ?, reserved = reserved + ? where sku = ?")) {
            for (Map.Entry<String, long[]> sums : stock.entrySet()) {
                update.setLong(1, sums.getValue()[0]);
                update.setLong(2, sums.getValue()[1]);
                update.setString(3, sums.getKey());
                update.executeUpdate();
            }
        }
    }

    private void later(Map<String, long[]> stock) {
        try {
            pause(500);
            transaction(connection -> {
                move(connection, stock);
                return null;
            });
        } catch (SQLException error) {
            System.err.println("the stock was not restored: " + error.getMessage());
        }
    }

    private static void pause(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
        }
    }

    JsonArray overdue(JsonObject page) throws SQLException {
        int limit = Math.min(page.get("limit").getAsInt(), 512);
        JsonObject after = page.has("after") && !fault.equals("same-page") ? page.getAsJsonObject("after") : null;
        return transaction(connection -> {
            try (PreparedStatement select = connection.prepareStatement("select id, payment_deadline from orders"
                    + " where status = 'pending' and payment_deadline < ?"
                    + (after == null ? "" : " and (payment_deadline > ? or (payment_deadline = ? and id > ?))")
                    + " order by payment_deadline, id limit " + limit)) {
                select.setObject(1, time(page.get("before").getAsString()));
                if (after != null) {
                    select.setObject(2, time(after.get("payment_deadline").getAsString()));
                    select.setObject(3, time(after.get("payment_deadline").getAsString()));
                    select.setString(4, after.get("id").getAsString());
                }
                JsonArray items = new JsonArray();
                ResultSet found = select.executeQuery();
                while (found.next()) {
                    JsonObject item = new JsonObject();
                    item.addProperty("id", found.getString(1));
                    item.addProperty("payment_deadline", text(found.getObject(2, LocalDateTime.class)));
                    items.add(item);
                }
                return items;
            }
        });
    }

    JsonObject stock(String sku) throws SQLException {
        return transaction(connection -> {
            try (PreparedStatement select = connection.prepareStatement("select available, reserved from inventory where sku = ?")) {
                select.setString(1, sku);
                ResultSet found = select.executeQuery();
                found.next();
                JsonObject stock = new JsonObject();
                stock.addProperty("available", found.getLong(1));
                stock.addProperty("reserved", found.getLong(2));
                return stock;
            }
        });
    }

    /** Stores an event from Overdue. Duplicates have the same ID and are ignored. */
    void heard(String id, String type, String subject) throws SQLException {
        transaction(connection -> {
            try (PreparedStatement insert = connection.prepareStatement("insert ignore into events values (?, ?, ?)")) {
                insert.setString(1, id);
                insert.setString(2, type);
                insert.setString(3, subject);
                insert.executeUpdate();
            }
            return null;
        });
    }

    /** Returns the shop's own audit: numbers of orders, and differences that must be 0. */
    JsonObject books() throws SQLException {
        return transaction(connection -> {
            JsonObject books = new JsonObject();
            for (String[] count : new String[][] {
                {"pending", "select count(*) from orders where status = 'pending' and sku = 'tea'"},
                {"closed", "select count(*) from orders where status = 'closed' and sku = 'tea'"},
                {"paid", "select count(*) from orders where status = 'paid' and sku = 'tea'"},
                {"announced", "select count(distinct subject) from events where type = 'order.closed'"},
                {"announced_wrongly", "select count(*) from events e left join orders o on o.id = e.subject"
                        + " where e.type = 'order.closed' and (o.status is null or o.status <> 'closed')"},
                {"stock_off", "select abs(1000000 - i.available - (select coalesce(sum(quantity), 0) from orders o"
                        + " where o.sku = i.sku and o.status in ('pending', 'paid'))) + abs(i.reserved - (select coalesce(sum(quantity), 0)"
                        + " from orders o where o.sku = i.sku and o.status = 'pending')) from inventory i where i.sku = 'tea'"},
                {"keys_off", "select count(*) from orders o left join (select order_id, count(*) as closes from overdue_keys"
                        + " where id not like 'late:%' group by order_id) k on k.order_id = o.id where o.status = 'closed' and o.sku = 'tea'"
                        + " and coalesce(k.closes, 0) <> 1"},
            }) {
                try (Statement statement = connection.createStatement()) {
                    ResultSet found = statement.executeQuery(count[1]);
                    found.next();
                    books.addProperty(count[0], found.getLong(1));
                }
            }
            return books;
        });
    }

    private static Map<String, Row> rows(Connection connection, List<String> ids, String lock) throws SQLException {
        Map<String, Row> rows = new LinkedHashMap<>();
        if (ids.isEmpty()) {
            return rows;
        }
        try (PreparedStatement select = connection.prepareStatement("select id, status, payment_deadline, revision, amount_minor,"
                + " currency, sku, quantity, transaction_id from orders where id in (" + marks(ids.size()) + ") order by id" + lock)) {
            set(select, ids);
            ResultSet found = select.executeQuery();
            while (found.next()) {
                Row row = new Row();
                row.id = found.getString(1);
                row.status = found.getString(2);
                row.deadline = text(found.getObject(3, LocalDateTime.class));
                row.revision = found.getLong(4);
                row.amountMinor = found.getLong(5);
                row.currency = found.getString(6);
                row.sku = found.getString(7);
                row.quantity = found.getLong(8);
                row.transactionId = found.getString(9);
                rows.put(row.id, row);
            }
        }
        return rows;
    }

    private static Set<String> keys(Connection connection, List<String> keys) throws SQLException {
        Set<String> known = new HashSet<>();
        if (!keys.isEmpty()) {
            try (PreparedStatement select =
                    connection.prepareStatement("select id from overdue_keys where id in (" + marks(keys.size()) + ")")) {
                set(select, keys);
                ResultSet found = select.executeQuery();
                while (found.next()) {
                    known.add(found.getString(1));
                }
            }
        }
        return known;
    }

    private static String marks(int count) {
        return String.join(", ", Collections.nCopies(count, "?"));
    }

    private static void set(PreparedStatement statement, List<String> values) throws SQLException {
        for (int place = 0; place < values.size(); place++) {
            statement.setString(place + 1, values.get(place));
        }
    }

    private static String text(LocalDateTime time) {
        return time.format(RFC3339);
    }

    private static LocalDateTime time(String text) {
        return LocalDateTime.ofInstant(java.time.OffsetDateTime.parse(text).toInstant().truncatedTo(ChronoUnit.MICROS), ZoneOffset.UTC);
    }

    /** An order. */
    private static final class Row {
        String id;
        String status;
        String deadline;
        long revision;
        long amountMinor;
        String currency;
        String sku;
        long quantity;
        String transactionId;
    }
}
