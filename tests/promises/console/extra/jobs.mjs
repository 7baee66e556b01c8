// The jobs of a shop's support staff, in Chromium. `jobs.rs` prepares the orders, and checks the money afterwards.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { connect } from "node:net";

// `import` would not search NODE_PATH.
const { chromium } = createRequire(import.meta.url)("playwright-core");

const { locale, paid, missed, short, shopPort } = JSON.parse(process.env.CONSOLE_JOBS);
const texts = {
  "en-GB": {
    search: "Search",
    paid: /^Paid 19\.99 CNY at Alipay at .*\d\d:\d\d, and the order is marked as paid\.$/,
    missed: /^Paid 19\.99 CNY at Alipay at .*, but the shop has not recorded it\.$/,
    short: /^Paid 15\.00 CNY at Alipay at .*, but 19\.99 CNY was due\.$/,
    refunded: /^Paid 15\.00 CNY .* refunded/,
  },
  "zh-CN": {
    search: "搜索",
    paid: /通过支付宝付款 19\.99 CNY，订单已标记为已支付。$/,
    missed: /通过支付宝付款 19\.99 CNY，但商城没有入账。$/,
    short: /通过支付宝付款 15\.00 CNY，但应付金额为 19\.99 CNY。$/,
    refunded: /付款 15\.00 CNY.*(正在退款|退回)/,
  },
}[locale];

// One click per number.
async function findPayment(browser) {
  const page = await openConsole(browser, { javaScriptEnabled: false, viewport: { width: 360, height: 740 } });

  for (const text of [paid.number, paid.trade, ` ${paid.transaction} `]) {
    await search(page, text);
    assert.ok((await page.locator("h1").innerText()).includes(paid.number), text);
    assert.match(await headline(page), texts.paid);
  }
}

// Two clicks. Without JavaScript, the page keeps its button even if a worker notices the shop's change first.
async function resolveMissedPayment(browser) {
  const page = await openConsole(browser, { javaScriptEnabled: false });
  await search(page, missed.number);
  assert.match(await headline(page), texts.missed);

  await markAsPaidInShop();
  await page.locator("[data-action=payment-check]").click();
  await page.waitForURL(/done=/);

  for (let reloads = 0; reloads < 100 && !texts.paid.test(await headline(page)); reloads++) {
    await page.reload();
  }
  assert.match(await headline(page), texts.paid);
  assert.equal(await page.locator("[data-action]").count(), 0);
}

// Three clicks.
async function returnWrongAmount(browser) {
  const page = await openConsole(browser, { javaScriptEnabled: true });
  const posted = [];
  page.on("request", (request) => request.method() === "POST" && posted.push(new URL(request.url()).pathname));

  await search(page, short.transaction);
  assert.match(await headline(page), texts.short);

  await page.locator("input[name=note]").fill("顾客 <b>called</b>");
  await page.keyboard.press("Enter");
  await page.locator("[data-action=payment-return]").click();

  await page.locator("#confirm").waitFor();
  const question = await page.locator("main").innerText();
  for (const fact of [short.number, "15.00 CNY", "顾客 <b>called</b>"]) {
    assert.ok(question.includes(fact), `${fact} is missing in ${question}`);
  }

  await page.locator("#confirm").click();
  assert.match(await headline(page), texts.refunded);
  assert.deepEqual(posted, ["/console/confirm", "/console/act/payment-return"]);
}

async function openConsole(browser, options) {
  const httpCredentials = { username: process.env.CONSOLE_USER, password: process.env.CONSOLE_PASSWORD };
  const page = await browser.newPage({ locale, timezoneId: "Asia/Kathmandu", httpCredentials, ...options });
  await page.goto(`${process.env.CONSOLE_URL}/console`, { waitUntil: "commit" });

  const zone = options.javaScriptEnabled ? /Asia\/Kath?mandu/ : "Asia/Shanghai";
  await page.locator("#zone", { hasText: zone }).waitFor();
  return page;
}

async function search(page, text) {
  await page.getByRole("searchbox").fill(text);

  const loaded = page.waitForEvent("load");
  await page.getByRole("button", { name: texts.search, exact: true }).click();
  await loaded;
}

function headline(page) {
  return page.locator(".headline").innerText();
}

// The test updates the order when it gets a connection, and then closes that.
function markAsPaidInShop() {
  return once(connect(shopPort, "127.0.0.1").resume(), "close");
}

const args = ["--no-sandbox", "--disable-dev-shm-usage", "--no-proxy-server"];
const browser = await chromium.launch({ executablePath: process.env.OVERDUE_TEST_CHROMIUM, args });
try {
  await findPayment(browser);
  await resolveMissedPayment(browser);
  await returnWrongAmount(browser);
} finally {
  await browser.close();
}
