// Clients of the shop's GraphQL APIs.
const assert = require('node:assert');
const { setTimeout } = require('node:timers/promises');

class Session {
  constructor(api) {
    this.url = `http://127.0.0.1:${process.env.SHOP_PORT}/${api}`;
    this.token = null;
  }

  // Returns the only field of the response.
  async request(query) {
    const response = await fetch(this.url, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        // On a busy machine, the server could close an idle connection just as it is reused.
        connection: 'close',
        ...(this.token && { authorization: `Bearer ${this.token}` }),
      },
      body: JSON.stringify({ query }),
    });
    this.token = response.headers.get('vendure-auth-token') ?? this.token;

    const { data, errors } = await response.json();
    assert(!errors, `${query}: ${JSON.stringify(errors)}`);
    return Object.values(data)[0];
  }

  // Runs a mutation that must succeed.
  async mutate(call, fields = '') {
    const result = await this.request(`mutation { ${call} { __typename ${fields} } }`);

    assert(!result.__typename?.endsWith('Error'), `${call}: ${result.__typename}`);
    return result;
  }
}

const admin = new Session('admin-api');

async function finishJobs() {
  const unfinishedJobs = '{ jobs(options: { filter: { isSettled: { eq: false } } }) { items { isSettled } } }';
  do {
    await setTimeout(100);
  } while ((await admin.request(unfinishedJobs)).items.some((job) => !job.isSettled));
}

// Returns the input for a configurable operation, such as a shipping calculator.
function operation(code, values = {}) {
  const list = Object.entries(values).map(([name, value]) => `{ name: "${name}", value: ${JSON.stringify(String(value))} }`);
  return `{ code: "${code}", arguments: [${list}] }`;
}

module.exports = { Session, admin, finishJobs, operation };
