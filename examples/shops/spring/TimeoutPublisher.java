import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.stereotype.Component;
import org.springframework.transaction.event.TransactionalEventListener;

/** Publishes the ID of each new order. Needs spring.rabbitmq.publisher-confirm-type=simple. */
@Component
public class TimeoutPublisher {
    private final RabbitTemplate rabbit;

    public TimeoutPublisher(RabbitTemplate rabbit) {
        this.rabbit = rabbit;
    }

    @TransactionalEventListener    // runs after the commit
    public void publish(OrderPlaced order) {
        rabbit.invoke(operations -> {
            operations.convertAndSend("overdue.delay", "30m.payment", String.valueOf(order.id()));
            operations.waitForConfirmsOrDie(10_000);
            return null;
        });
    }
}
