// What the console is like in a browser: Chromium, driven by Playwright. The Rust tests start this with a scenario and tell where the
// console is; it prints a line for each thing that it has seen, and ends with 1 if anything is not as it must be.
import { createRequire } from "node:module";
import { delimiter } from "node:path";

const roots = (process.env.NODE_PATH ?? "").split(delimiter).filter(Boolean);
const load = (name) => {
  for (const root of roots) {
    try {
      return createRequire(`${root}/`)(`${root}/${name}`);
    } catch (error) {
      if (error.code !== "MODULE_NOT_FOUND") throw error;
    }
  }
  throw new Error(`${name} is missing: scripts/libraries installs it`);
};
const { chromium } = load("playwright-core");
const axe = load("axe-core");

const base = process.env.CONSOLE_URL;
const pages = JSON.parse(process.env.CONSOLE_PAGES ?? "[]");
const credentials = process.env.CONSOLE_USER ? { username: process.env.CONSOLE_USER, password: process.env.CONSOLE_PASSWORD } : undefined;
const failures = [];
const must = (is, what) => {
  if (!is) failures.push(what);
  console.log(`${is ? "ok  " : "FAIL"} ${what}`);
};

// Each page tells of what its policy has kept out.
const watch = () => {
  window.kept = [];
  document.addEventListener("securitypolicyviolation", (event) => window.kept.push(`${event.violatedDirective} ${event.blockedURI}`));
};

const open = async (browser, options = {}) => {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale: "en-GB", timezoneId: "Asia/Shanghai", httpCredentials: credentials, ...options });
  if (options.javaScriptEnabled !== false) await context.addInitScript(watch);
  // Without the zone, the first page would reload itself.
  await context.addCookies([{ name: "overdue_zone", value: "Asia/Shanghai", domain: new URL(base).hostname, path: "/console" }]);
  context.setDefaultTimeout(15_000);
  // With dozens of open tabs, a small machine is slow to load the next one.
  context.setDefaultNavigationTimeout(120_000);
  return context;
};

const scenarios = {
  // Every page in both themes, wide and narrow: nothing kept out, nothing that a screen reader stumbles over, nothing cut off.
  async look(browser) {
    const views = [["light", 1280, "en-GB"], ["dark", 360, "zh-CN"]];
    if (process.env.OVERDUE_TEST_CONSOLE === "all") views.push(["dark", 1280, "zh-CN"], ["light", 360, "en-GB"]);
    for (const [colorScheme, width, locale] of views) {
      const context = await open(browser, { colorScheme, locale, viewport: { width, height: 800 } });
      const page = await context.newPage();
      const errors = [];
      page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
      page.on("pageerror", (error) => errors.push(error.message));
      for (const path of pages) {
        const name = `${path} ${colorScheme} ${width}`;
        await page.goto(base + path);
        await page.evaluate(() => document.querySelectorAll("details").forEach((details) => (details.open = true)));
        const wide = await page.evaluate(() => document.documentElement.scrollWidth);
        const kept = await page.evaluate(() => window.kept);
        await page.evaluate(axe.source);
        const { violations } = await page.evaluate(() => window.axe.run(document, { resultTypes: ["violations"] }));
        const found = violations.map((v) => `${v.id}: ${v.nodes.map((n) => n.target.join(" ")).join(", ")}`);
        must(kept.length === 0 && wide <= width && found.length === 0, `${name}${kept.length ? ` policy: ${kept}` : ""}${wide > width ? ` is ${wide} wide` : ""}${found.length ? ` axe: ${found.join("; ")}` : ""}`);
        for (const between of [360, 800, 961, 1101]) {
          await page.setViewportSize({ width: between, height: 800 });
          const needed = await page.evaluate(() => document.documentElement.scrollWidth);
          must(needed <= between, `${path} ${locale} fits ${between} px: it is ${needed} wide`);
        }
        await page.setViewportSize({ width, height: 800 });
      }
      const told = errors.filter((text) => !/401|404/.test(text));
      must(told.length === 0, `no error in the browser's console, ${colorScheme} ${width} ${told}`);
      await context.close();
    }
  },

  // Without JavaScript: search, read, close an order, requeue a group.
  async plain(browser) {
    const context = await open(browser, { javaScriptEnabled: false });
    const page = await context.newPage();
    await page.goto(`${base}/console`);
    await page.getByRole("link", { name: "Orders", exact: true }).click();
    await page.getByRole("link", { name: "due within a day" }).click();
    must(await page.getByRole("link", { name: process.env.CONSOLE_ORDER }).isVisible(), "a filter lists the order");
    await page.getByRole("searchbox").fill(process.env.CONSOLE_ORDER);
    await page.getByRole("button", { name: "Search" }).click();
    must(page.url().endsWith(`/console/orders/${process.env.CONSOLE_ORDER}`), `the search leads to the story: ${page.url()}`);
    await page.getByLabel("Note on the close").fill("the customer called");
    await page.keyboard.press("Enter");
    await page.getByRole("button", { name: "Close now" }).click();
    await page.locator("#confirm").click();
    must(await page.getByText("Close order").first().isVisible(), "the close is told of");
    for (let tries = 0; tries < 50 && !(await page.locator(".headline", { hasText: "was closed" }).count()); tries++) await page.reload();
    must((await page.locator(".headline", { hasText: "was closed" }).count()) === 1, "the order is closed");
    must((await page.getByRole("button", { name: "Close now" }).count()) === 0, "it cannot be closed twice");
    await page.getByRole("link", { name: "System", exact: true }).click();
    await page.locator(".submenu").getByRole("link", { name: "Parked messages" }).click();
    const row = page.locator("tr", { hasText: "not_json" });
    await row.getByRole("link", { name: "Drop" }).click();
    must(await page.getByText(/Messages to drop/).isVisible(), "it asks before it drops");
    await page.getByRole("button", { name: "Drop" }).click();
    must(await page.getByText(/\d dropped/).isVisible(), "the drop is told of");
    await page.getByRole("button", { name: "Undo" }).click();
    must(await page.getByText(/\d restored/).isVisible(), "the drop is undone");
    await page.getByRole("link", { name: "中文" }).click();
    must((await page.locator("h1").textContent()) === "异常消息", "the page speaks Chinese");
    await context.close();
  },

  // The page renews itself, but not while it is hidden, nor while somebody is about to press something in it.
  async renew(browser) {
    const context = await open(browser);
    const page = await context.newPage();
    let renewals = 0;
    page.on("request", (request) => (renewals += request.headers()["hx-request"] ? 1 : 0));
    await page.goto(`${base}/console/parked`);
    await page.locator("tr", { hasText: "delivery_limit" }).waitFor();
    const other = await context.newPage();
    await other.goto(`${base}/console/parked`);
    await other.locator("tr", { hasText: "delivery_limit" }).getByRole("link", { name: "Drop" }).click();
    await other.getByRole("button", { name: "Drop" }).click();
    await page.bringToFront();
    await page.locator("tr", { hasText: "delivery_limit" }).waitFor({ state: "detached" });
    must(renewals > 0, "what was dropped elsewhere goes away by itself");
    const [instant, shown] = await page.locator(".asof time").evaluate((time) => [time.dateTime, time.textContent]);
    const local = new Date(instant).toLocaleTimeString("en-GB", { timeZone: "Asia/Shanghai" });
    must(shown.includes(local), "times are in the reader's zone");
    await page.evaluate(() => Object.defineProperty(document, "hidden", { value: true, configurable: true }));
    await page.waitForTimeout(2_500);
    const before = renewals;
    await page.waitForTimeout(4_500);
    must(renewals === before, `a hidden page asks for nothing (${renewals - before})`);
    await page.evaluate(() => {
      Object.defineProperty(document, "hidden", { value: false, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    });
    await page.waitForRequest((request) => request.headers()["hx-request"] === "true");
    must(true, "once it is seen again, it is renewed");
    await page.goto(`${base}/console?every=0`);
    must((await page.locator("[hx-trigger]").count()) === 0, "it can be told to stay as it is");
    await page.keyboard.press("Tab");
    must((await page.evaluate(() => document.activeElement.className)) === "skip", "the first key leads past the menu");
    await page.keyboard.press("Enter");
    must((await page.evaluate(() => document.activeElement.id)) === "main", "to the content");
    await page.goto(`${base}/console/system`);
    must((await page.locator(".chart path").first().evaluate((path) => path.getBBox().width)) > 0, "the curves are drawn");
    await page.getByRole("link", { name: "last day" }).click();
    await page.getByText("Values as a table").click();
    const asOf = await page.locator(".asof time").getAttribute("datetime");
    await page.locator(`.asof time:not([datetime="${asOf}"])`).waitFor();
    must((await page.locator(".values tbody tr:visible").count()) === 145, "a refresh keeps the period, and the table open");
    await context.close();
  },

  // Somebody who may look sees what may be pressed, and why not.
  async looker(browser) {
    const context = await open(browser);
    const page = await context.newPage();
    await page.goto(`${base}/console/orders/${process.env.CONSOLE_ORDER}`);
    const close = page.getByRole("button", { name: "Close now" });
    must((await close.isVisible()) && (await close.isDisabled()), "what may not be pressed is there, and disabled");
    must(await page.getByText("This action requires the role act").first().isVisible(), "and says why");
    await context.close();
  },

  // The server goes away, and comes back.
  async away(browser) {
    const context = await open(browser);
    const page = await context.newPage();
    await page.goto(`${base}/console`);
    await page.locator("#results").waitFor();
    const offline = page.locator("#offline");
    must(!(await offline.isVisible()), "all answers");
    await context.route("**/console*", (route) => route.abort());
    await offline.waitFor({ state: "visible" });
    must(true, "a page whose server is gone says that it is old");
    must(await page.locator("#results").isVisible(), "and what it knew stays");
    await context.unroute("**/console*");
    await offline.waitFor({ state: "hidden" });
    await context.route("**/console*", (route) => route.fulfill({ status: 502, contentType: "text/html", body: "<html><body>Bad gateway</body></html>" }));
    await offline.waitFor({ state: "visible" });
    must(await page.locator("#results").isVisible(), "a proxy's word does not take its place");
    await context.unroute("**/console*");
    await offline.waitFor({ state: "hidden" });
    must(true, "and that it is not, once it is back");
    await context.close();
  },

  // Sixty tabs of one browser: each is there, and renews itself.
  async tabs(browser) {
    const context = await open(browser);
    // All tabs of a headless browser are visible, and sixty that keep renewing themselves overload a slow machine.
    // So each counts as hidden until all are open, and again after its first renewal.
    await context.addInitScript(() => {
      window.phase = "opening";
      Object.defineProperty(document, "hidden", { get: () => window.phase !== "visible" });
      document.addEventListener("htmx:after:swap", () => (window.phase = "renewed"));
    });

    const tabs = [];
    for (let count = 0; count < 60; count++) {
      const page = await context.newPage();
      await page.goto(`${base}/console${["", "/system?period=day", "/system?period=month"][count % 3]}`);
      tabs.push(page);
    }

    await Promise.all(tabs.map((page) => page.evaluate(() => (window.phase = "visible"))));
    await Promise.all(tabs.map((page) => page.waitForFunction(() => window.phase === "renewed", null, { polling: 1000, timeout: 120_000 })));

    let shown = 0;
    for (const page of tabs) shown += await page.locator("#results, .chart").first().count();
    must(shown === 60, `sixty tabs have renewed themselves (${shown})`);
    await context.close();
  },

  // The list of problems on a small laptop and on a phone.
  async rows(browser) {
    for (const [width, height, rowsMin] of [[1366, 768, 15], [360, 740, 4]]) {
      for (const locale of ["en-GB", "zh-CN"]) {
        const context = await open(browser, { locale, viewport: { width, height } });
        const page = await context.newPage();
        await page.goto(`${base}/console/attention`);
        const bottoms = await page.locator("td.subject").evaluateAll((cells) => cells.map((cell) => cell.parentElement.getBoundingClientRect().bottom));
        const rows = bottoms.filter((bottom) => bottom <= height).length;
        must(rows >= rowsMin, `${rows} rows fit ${width}x${height} in ${locale}`);
        must((await page.evaluate(() => document.documentElement.scrollWidth)) <= width, "nothing is cut off");
        await context.close();
      }
    }
  },

  // Pictures for the manual. A name may end in a locale, as in `overview.zh-CN`.
  async pictures(browser) {
    const heights = { overview: 660, attention: 660, orders: 520, order: 2000, system: 1155 };
    for (const [name, path] of Object.entries(JSON.parse(process.env.CONSOLE_SHOTS))) {
      const [subject, locale = "en-GB"] = name.split(".");
      const context = await open(browser, { colorScheme: "light", locale });
      const page = await context.newPage();
      await page.goto(`${base}${path}?every=0`);
      await page.locator("h1").waitFor();
      await page.evaluate(() => document.fonts.ready);
      await page.screenshot({ path: `${process.env.CONSOLE_PICTURES}/${name}.png`, fullPage: true, clip: { x: 0, y: 0, width: 1280, height: heights[subject] } });
      await context.close();
    }
    must(true, "the pictures are made");
  },
};

// `console.test` is this machine under a name that the browser treats as that of another one.
const args = ["--no-sandbox", "--disable-dev-shm-usage", "--no-proxy-server", "--host-resolver-rules=MAP console.test 127.0.0.1"];
const browser = await chromium.launch({ executablePath: process.env.OVERDUE_TEST_CHROMIUM, args });
try {
  for (const name of process.argv.slice(2)) {
    console.log(`-- ${name}`);
    await scenarios[name](browser);
  }
} finally {
  await browser.close();
}
if (failures.length > 0) {
  console.log(`${failures.length} failed:\n${failures.join("\n")}`);
  process.exit(1);
}
