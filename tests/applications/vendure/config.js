// Configuration of the test shop.
const vendure = require('@vendure/core');

const { orderLock } = require('../../../examples/shops/vendure/order-lock');

let connection;

// Authorizes the open amount, unless the metadata has another amount or state.
const manualPayment = new vendure.PaymentMethodHandler({
  code: 'manual',
  description: [{ languageCode: 'en', value: 'Manual payment' }],
  args: {},

  init(injector) {
    connection = injector.get(vendure.TransactionalConnection);
  },

  createPayment: (ctx, order, amount, args, metadata) => ({
    amount,
    state: 'Authorized',
    transactionId: `pi_${order.id}`,
    ...metadata,
  }),

  async settlePayment(ctx) {
    // Tests hold this lock to pause a payment that has read its order.
    await connection.getRepository(ctx, vendure.Payment).query('select pg_advisory_xact_lock_shared(1)');
    return { success: true };
  },
});

// Creates a seller order for the variant `painting`.
const orderSellerStrategy = {
  splitOrder(ctx, order) {
    const lines = order.lines.filter((line) => line.productVariant.sku === 'painting');
    return lines.map((line) => ({ channelId: ctx.channelId, state: order.state, lines: [line], shippingLines: [] }));
  },
};

const config = {
  apiOptions: { hostname: '127.0.0.1', port: Number(process.env.SHOP_PORT), cors: false },
  authOptions: { tokenMethod: 'bearer', superadminCredentials: { identifier: 'owner', password: 'for tests' } },
  dbConnectionOptions: { type: 'postgres', url: process.env.SHOP_DATABASE_URL },
  orderOptions: { orderSellerStrategy },
  paymentOptions: {
    paymentMethodHandlers: [manualPayment],
    process: [vendure.defaultPaymentProcess, ...(process.env.SHOP_LOCKS_ORDERS === 'true' ? [orderLock] : [])],
  },
  plugins: [vendure.DefaultSearchPlugin.init({ indexStockStatus: true })],
};

module.exports = { config };
