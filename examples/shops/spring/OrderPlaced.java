/** Event that the checkout passes to ApplicationEventPublisher.publishEvent, within its transaction. */
public record OrderPlaced(long id) {}
