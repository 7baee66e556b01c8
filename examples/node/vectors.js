// Runs the test vectors for the code in this folder: node vectors.js ../../docs/vectors
const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const { crc32 } = require('node:zlib');
const { isGenuine, isGenuineWebhook } = require('./signatures');

let passed = 0;
let failed = 0;

function tests(name, type) {
  const { testGroups } = JSON.parse(readFileSync(join(process.argv[2], name)));
  return testGroups.filter((group) => group.type === type).flatMap((group) => group.tests);
}

function check(test, holds) {
  if (holds) {
    passed += 1;
  } else {
    failed += 1;
    console.log(`${test.tcId}: ${test.comment}`);
  }
}

for (const test of tests('signatures.json', 'HmacSha256')) check(test, isGenuine(test) === (test.result === 'valid'));
for (const test of tests('signatures.json', 'StandardWebhooks')) {
  const { key, body, now } = test;
  const genuine = isGenuineWebhook(key, test['webhook-id'], test['webhook-timestamp'], body, test['webhook-signature'], now);
  check(test, genuine === (test.result === 'valid'));
}
for (const test of tests('lanes.json', 'Shard')) check(test, crc32(Buffer.from(test.id)) % test.shards === test.shard);
for (const test of tests('events.json', 'Event')) check(test, test.routing_key === test.body.type && test.body.subject !== '');
console.log(`${passed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
