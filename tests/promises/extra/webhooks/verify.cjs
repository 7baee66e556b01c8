// Verifies the webhook on stdin ({key, headers, body}) with the Standard Webhooks library.

const fs = require("node:fs");
const { Webhook } = require("standardwebhooks");

const { key, headers, body } = JSON.parse(fs.readFileSync(0, "utf8"));

try {
  new Webhook(key).verify(body, headers);
  console.log("ok");
} catch (error) {
  console.log("rejected:", error.message);
}
