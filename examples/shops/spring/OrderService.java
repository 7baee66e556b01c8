import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;

/**
 * Stands in for your shop's code, on the tables of ../php/tables.sql. As in many shops, these methods neither lock the
 * order nor check its status.
 */
@Service
public class OrderService {
    private final JdbcTemplate jdbc;

    public OrderService(JdbcTemplate jdbc) {
        this.jdbc = jdbc;
    }

    /** Cancels the order and returns its stock. */
    public void cancel(long orderId) {
        jdbc.update("update orders set status = 'cancelled' where id = ?", orderId);

        // The sorting prevents deadlocks between orders with the same products.
        jdbc.queryForList("select quantity, sku_id from order_lines where order_id = ? order by sku_id", orderId)
                .forEach(line -> jdbc.update(
                        "update skus set stock = stock + ? where id = ?", line.get("quantity"), line.get("sku_id")));
    }

    /** Marks the order as paid. */
    public void pay(long orderId, String transactionId) {
        jdbc.update("update orders set status = 'paid', transaction_id = ? where id = ?", transactionId, orderId);
    }
}
