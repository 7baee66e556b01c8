// Keeps Vendure from settling the payment of an order that Overdue has closed, and from releasing its stock again.
const { EventBus, IllegalOperationError, Order, OrderLineEvent, TransactionalConnection } = require('@vendure/core');

/** @type {TransactionalConnection} */
let connection;

/** @type {import('@vendure/core').PaymentProcess<never>} */
const orderLock = {
  init(injector) {
    connection = injector.get(TransactionalConnection);
    injector.get(EventBus).registerBlockingEventHandler({ event: OrderLineEvent, id: 'order-lock', handler: rejectSecondCancel });
  },

  async onTransitionStart(fromState, toState, { ctx, order }) {
    if (toState === 'Settled' && (await lock(ctx, order)).state === 'Cancelled') {
      return 'The order is cancelled';
    }
  },
};

/**
 * Rolls back a `cancelOrder` that a close has overtaken.
 * @param {OrderLineEvent} event
 */
async function rejectSecondCancel({ type, ctx, order }) {
  if (type === 'cancelled' && (await lock(ctx, order)).state === 'Cancelled') {
    throw new IllegalOperationError('The order is cancelled');
  }
}

/**
 * Locks an order until the transaction ends, and returns its current row.
 * @param {import('@vendure/core').RequestContext} ctx
 * @param {Order} order
 */
function lock(ctx, order) {
  const query = connection.getRepository(ctx, Order).createQueryBuilder('order').whereInIds(order.id);
  return query.setLock('pessimistic_write').getOneOrFail();
}

module.exports = { orderLock };
