// Endpoint through which Overdue cancels an unpaid order, or settles a payment that the shop has missed.
const { Order, OrderService, RequestContextService, TransactionalConnection } = require('@vendure/core');
const express = require('express');
const { Webhook } = require('standardwebhooks');

/** @typedef {import('@nestjs/common').INestApplication} App */
/** @typedef {{ action: string, order_id: string, receipt?: { trade_no: string } }} Call */

/** @type {(app: App, key: string) => void} */
function addOverdueHook(app, key) {
  const webhook = new Webhook(key); // Throws if the key is missing or empty.

  app.use(express.Router().post('/overdue-hook', express.raw({ type: '*/*' }), async (request, response) => {
    try {
      webhook.verify(request.body, /** @type {Record<string, string>} */ (request.headers));
    } catch {
      return response.sendStatus(401);
    }

    const call = JSON.parse(request.body);
    if (call.action === 'close' || call.action === 'pay') {
      const context = await app.get(RequestContextService).create({ apiType: 'admin' });
      await app.get(TransactionalConnection).withTransaction(context, (ctx) => closeOrPay(app, ctx, call));
    }

    return response.sendStatus(200);
  }));
}

/** @type {(app: App, ctx: import('@vendure/core').RequestContext, call: Call) => Promise<void>} */
async function closeOrPay(app, ctx, { action, order_id: orderId, receipt }) {
  const orders = app.get(OrderService);
  const query = app.get(TransactionalConnection).getRepository(ctx, Order).createQueryBuilder().whereInIds(orderId);
  const order = await query.setLock('pessimistic_write').getOne();
  const payments = await orders.getOrderPayments(ctx, orderId);
  if (order?.state !== 'PaymentAuthorized' || payments.some(({ state }) => state === 'Settled')) return;

  const payment = payments.find((each) => each.state === 'Authorized' && each.transactionId === receipt?.trade_no);
  const result = action === 'close'
    ? await orders.cancelOrder(ctx, { orderId, cancelShipping: true, reason: 'Not paid in time' })
    : payment && await orders.settlePayment(ctx, payment.id);

  // Vendure returns its errors, and only an exception rolls the transaction back.
  if (!result) throw new Error(`Order ${orderId} has no authorized payment ${receipt?.trade_no}`);
  if ('errorCode' in result) throw new Error(`Cannot ${action} order ${orderId}: ${JSON.stringify(result)}`);
}

module.exports = { addOverdueHook };
