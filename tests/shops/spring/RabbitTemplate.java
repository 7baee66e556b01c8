package org.springframework.amqp.rabbit.core;

import com.rabbitmq.client.Channel;
import com.rabbitmq.client.Connection;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.MessageProperties;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * Stands in for the class of Spring AMQP, which Debian does not package. It has the three methods that the example
 * calls, and sends a string as Spring does by default: persistent, as plain text, and with the priority 0.
 */
public class RabbitTemplate {
    private Channel channel;

    public synchronized <T> T invoke(Function<RabbitTemplate, T> action) {
        ConnectionFactory factory = new ConnectionFactory();
        try {
            factory.setUri(System.getenv("OVERDUE_AMQP_URL"));
            try (Connection connection = factory.newConnection()) {
                channel = connection.createChannel();
                channel.confirmSelect();
                return action.apply(this);
            }
        } catch (Exception error) {
            throw new IllegalStateException(error);
        }
    }

    public void convertAndSend(String exchange, String routingKey, Object message) {
        byte[] body = ((String) message).getBytes(StandardCharsets.UTF_8);
        try {
            channel.basicPublish(exchange, routingKey, MessageProperties.PERSISTENT_TEXT_PLAIN, body);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    public void waitForConfirmsOrDie(long timeoutMs) {
        try {
            channel.waitForConfirmsOrDie(timeoutMs);
        } catch (IOException | InterruptedException | TimeoutException error) {
            throw new IllegalStateException(error);
        }
    }
}
