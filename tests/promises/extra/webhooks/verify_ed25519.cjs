// Verifies the asymmetric signature of the webhook on stdin ({key, headers, body}) with Node's own cryptography.

const { createPublicKey, verify } = require("node:crypto");
const fs = require("node:fs");

const ED25519_DER_PREFIX = Buffer.from("302a300506032b6570032100", "hex");
const SCHEME = "v1a,";

const { key, headers, body } = JSON.parse(fs.readFileSync(0, "utf8"));

const der = Buffer.concat([ED25519_DER_PREFIX, Buffer.from(key, "base64")]);
const publicKey = createPublicKey({ key: der, format: "der", type: "spki" });
const content = Buffer.from(`${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`);

const isValid = headers["webhook-signature"]
  .split(" ")
  .filter((signature) => signature.startsWith(SCHEME))
  .some((signature) => verify(null, content, publicKey, Buffer.from(signature.slice(SCHEME.length), "base64")));

console.log(isValid ? "ok" : "rejected");
