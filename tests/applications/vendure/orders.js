// Places, pays and cancels orders through Vendure's APIs.
const { OrderService, RequestContextService } = require('@vendure/core');

const { Session, admin, operation } = require('./api');
const { SHIPPING, VARIANTS } = require('./catalog');

const IN_FULL = `method: "${process.env.SHOP_PAYMENT_METHOD}", metadata: {}`;
const DEPOSIT = `method: "${process.env.SHOP_PAYMENT_METHOD}", metadata: { amount: 100, state: "Settled" }`;
const CARD = 'method: "card", metadata: {}';

const KINDS = {
  plain: () => checkOut({ shirt: 3, tea: 2 }),
  'last-piece': () => checkOut({ vase: 1 }),
  untracked: () => checkOut({ ebook: 2, tea: 1 }),
  coupon: () => checkOut({ tea: 4 }, { coupon: 'SAVE' }),
  'free-shipping': () => checkOut({ tea: 1 }, { coupon: 'SHIP' }),
  'gross-shipping': () => checkOut({ tea: 1 }, { shipping: SHIPPING.include }),
  cart: () => checkOut({ tea: 1 }, { payments: [] }),
  card: () => checkOut({ tea: 1 }, { payments: [CARD] }),
  'partly-paid': () => checkOut({ tea: 1 }, { payments: [DEPOSIT, IN_FULL] }),
  'split-line': () => checkOut({ chair: 3 }),
  sellers: () => checkOut({ tea: 1, painting: 1 }),
  surcharge: async (app) => addSurcharge(app, await checkOut({ tea: 1 })),
  fulfilled: async () => fulfill(await checkOut({ tea: 1 })),
};

function place(kind, app) {
  return KINDS[kind](app);
}

async function checkOut(quantities, { coupon, shipping = SHIPPING.exclude, payments = [IN_FULL] } = {}) {
  const customer = new Session('shop-api');
  for (const [sku, quantity] of Object.entries(quantities)) {
    await customer.mutate(`addItemToOrder(productVariantId: ${VARIANTS[sku].id}, quantity: ${quantity})`);
  }

  const address = `${crypto.randomUUID()}@example.com`;
  await customer.mutate(`setCustomerForOrder(input: { emailAddress: "${address}", firstName: "Kim", lastName: "Lee" })`);
  await customer.mutate(`setOrderShippingMethod(shippingMethodId: ${shipping})`);
  if (coupon) {
    await customer.mutate(`applyCouponCode(couponCode: "${coupon}")`);
  }

  const order = await customer.mutate('transitionOrderToState(state: "ArrangingPayment")', '... on Order { id }');
  for (const payment of payments) {
    await customer.mutate(`addPaymentToOrder(input: { ${payment} })`);
  }

  return order.id;
}

async function addSurcharge(app, id) {
  const context = await app.get(RequestContextService).create({ apiType: 'admin' });
  await app.get(OrderService).addSurchargeToOrder(context, id, { description: 'Gift wrap', listPrice: 200 });

  return id;
}

async function fulfill(id) {
  const { lines } = await admin.request(`{ order(id: ${id}) { lines { id } } }`);
  await admin.mutate(`addFulfillmentToOrder(input: {
    lines: { orderLineId: ${lines[0].id}, quantity: 1 },
    handler: ${operation('manual-fulfillment', { method: 'Parcel', trackingCode: 1 })}
  })`);

  return id;
}

async function pay(id) {
  const { payments } = await admin.request(`{ order(id: ${id}) { payments { id } } }`);
  const result = await admin.request(`mutation { settlePayment(id: ${payments[0].id}) { __typename } }`);

  return { Payment: 'paid', PaymentStateTransitionError: 'rejected' }[result.__typename];
}

async function cancel(id) {
  const input = `{ orderId: ${id}, cancelShipping: true, reason: "Not paid in time" }`;
  const order = await admin.mutate(`cancelOrder(input: ${input})`, '... on Order { state }');

  return order.state;
}

module.exports = { place, pay, cancel };
