// Commands of the test shop. ../shop.rs describes them.
process.env.VENDURE_DISABLE_TELEMETRY = 'true';

const { JobQueueService, TransactionalConnection, bootstrap, runMigrations } = require('@vendure/core');
const express = require('express');

const { addOverdueHook } = require('../../../examples/shops/vendure/overdue-hook');
const { addOverdueWebhook } = require('../../../examples/shops/vendure/overdue-webhook');
const { admin, finishJobs } = require('./api');
const { createCatalog } = require('./catalog');
const { config } = require('./config');
const orders = require('./orders');

const actions = { ...orders, 'finish-jobs': finishJobs, 'load-hook': (key) => addOverdueHook(express(), key) };

async function install() {
  config.dbConnectionOptions.synchronize = true;
  const app = await bootstrap(config);
  await app.get(JobQueueService).start();

  await admin.mutate('login(username: "owner", password: "for tests")');
  await createCatalog();

  await app.close();
}

async function serve() {
  const app = await bootstrap(config, { onBeforeAppListen: addRoutes });
  await app.get(JobQueueService).start();
}

async function addRoutes(app) {
  // The session of the installation is reused, because a login would change the database.
  const database = app.get(TransactionalConnection).rawConnection;
  const [session] = await database.query('select token from session where "userId" is not null');
  admin.token = session.token;

  addOverdueWebhook(app, process.env.ORDER_WEBHOOK_KEY);
  addOverdueHook(app, process.env.OVERDUE_SHOP_HOOK_KEY);
  app.use('/test/:action', express.text({ type: () => true }), async ({ params, body = '' }, response) => {
    try {
      response.send(await actions[params.action](body, app));
    } catch (error) {
      response.status(500).send(error.stack);
    }
  });
}

// Adds a custom field, and changes the types of columns that the shop file reads.
async function migrate() {
  // TypeORM requires a timestamp in the name.
  class ChangeOrders1700000000000 {
    async up(runner) {
      await runner.query('alter table "order" add "customFieldsNote" text, alter state type text, alter "currencyCode" type text');
    }
  }

  config.dbConnectionOptions.migrations = [ChangeOrders1700000000000];
  await runMigrations(config);
}

const commands = { install, serve, migrate };
commands[process.argv[2]]();
