// Fills an empty shop. IDs count from 1 in the order of creation.
const { admin, finishJobs, operation } = require('./api');

// `stock` has one number per stock location.
const VARIANTS = {
  tea: { id: 1, tracked: 'TRUE', stock: [100_000, 100_000] },
  shirt: { id: 2, tracked: 'INHERIT', stock: [0, 100_000] },
  vase: { id: 3, tracked: 'TRUE', stock: [1, 0] },
  ebook: { id: 4, tracked: 'FALSE', stock: [0, 0] },
  chair: { id: 5, tracked: 'TRUE', stock: [1, 1000] },
  painting: { id: 6, tracked: 'TRUE', stock: [1000, 0] },
};

// Shipping methods, by whether their price includes tax.
const SHIPPING = { exclude: 1, include: 2 };

async function createCatalog() {
  await createTaxes();
  await createMethods();
  await createCoupons();
  await createProducts();
  await finishJobs();
}

async function createTaxes() {
  await create('Country', `code: "DE", enabled: true, ${named('Germany')}`);
  await create('Zone', 'name: "Europe", memberIds: [1]');
  await admin.mutate('updateChannel(input: { id: 1, defaultTaxZoneId: 1, defaultShippingZoneId: 1 })');

  await create('TaxCategory', 'name: "Standard", isDefault: true');
  await create('TaxRate', 'name: "VAT", enabled: true, value: 19, categoryId: 1, zoneId: 1');
}

async function createMethods() {
  for (const includesTax of Object.keys(SHIPPING)) {
    await create('ShippingMethod', `
      code: "${includesTax}", ${named('Parcel')}, fulfillmentHandler: "manual-fulfillment",
      checker: ${operation('default-shipping-eligibility-checker', { orderMinimum: 0 })},
      calculator: ${operation('default-shipping-calculator', { rate: 495, includesTax, taxRate: 19 })}
    `);
  }

  for (const code of ['bank-transfer', 'card', 'stripe']) {
    await create('PaymentMethod', `code: "${code}", enabled: true, ${named(code)}, handler: ${operation('manual')}`);
  }
}

async function createCoupons() {
  const coupons = {
    SAVE: [
      operation('order_percentage_discount', { discount: 15 }),
      operation('products_percentage_discount', { discount: 7, productVariantIds: `["${VARIANTS.tea.id}"]` }),
    ],
    SHIP: [operation('free_shipping')],
  };

  for (const [code, actions] of Object.entries(coupons)) {
    await create('Promotion', `couponCode: "${code}", enabled: true, ${named(code)}, conditions: [], actions: [${actions}]`);
  }
}

async function createProducts() {
  await create('StockLocation', 'name: "Second warehouse"');

  for (const [sku, { id, tracked, stock }] of Object.entries(VARIANTS)) {
    const levels = stock.map((count, index) => `{ stockLocationId: ${index + 1}, stockOnHand: ${count} }`);

    await create('Product', `translations: { languageCode: en, name: "${sku}", slug: "${sku}", description: "" }`);
    await create('ProductVariants', `
      productId: ${id}, sku: "${sku}", ${named(sku)}, price: 1235, trackInventory: ${tracked}, stockLevels: [${levels}]
    `);
  }
}

function create(entity, input) {
  return admin.mutate(`create${entity}(input: { ${input} })`);
}

function named(name) {
  return `translations: { languageCode: en, name: "${name}" }`;
}

module.exports = { SHIPPING, VARIANTS, createCatalog };
