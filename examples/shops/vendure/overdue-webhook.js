// Updates Vendure's search index when Overdue has closed an order.
const { EventBus, Release, RequestContextService, StockMovementEvent, TransactionalConnection } = require('@vendure/core');
const express = require('express');
const { Webhook } = require('standardwebhooks');

/**
 * Adds the endpoint `/overdue` to a server that does not listen yet.
 * @param {import('@nestjs/common').INestApplication} app
 * @param {string} key Key of the endpoint, `whsec_…`.
 */
function addOverdueWebhook(app, key) {
  const webhook = new Webhook(key);

  /** @type {(request: express.Request, response: express.Response) => Promise<void>} */
  const receive = async (request, response) => {
    try {
      webhook.verify(request.body, /** @type {Record<string, string>} */ (request.headers));
    } catch {
      response.sendStatus(401);
      return;
    }

    const event = JSON.parse(request.body);
    if (event.type === 'order.closed') {
      await publishReleases(app, event.subject);
    }

    response.sendStatus(204);
  };

  app.use('/overdue', express.raw({ type: '*/*' }), receive);
}

/**
 * Publishes the event on which the search plugin reindexes the variants. Reindexing is idempotent.
 * @param {import('@nestjs/common').INestApplication} app
 * @param {string} orderId
 */
async function publishReleases(app, orderId) {
  const context = await app.get(RequestContextService).create({ apiType: 'admin' });
  const releases = await app.get(TransactionalConnection).getRepository(context, Release).find({
    where: { orderLine: { order: { id: orderId } } },
    relations: { productVariant: true, orderLine: true, stockLocation: true },
  });

  if (releases.length > 0) {
    await app.get(EventBus).publish(new StockMovementEvent(context, releases));
  }
}

module.exports = { addOverdueWebhook };
