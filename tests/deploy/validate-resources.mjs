// Validates the custom resources among the Kubernetes objects on standard input, and prints their count.
import { readFileSync } from "node:fs";

const load = (path) => import(`${process.env.NODE_PATH}/@kubernetes-models/${path}/v1/index.js`);
const models = {
  ...(await load("prometheus-operator/monitoring.coreos.com")),
  ...(await load("cloudnative-pg/postgresql.cnpg.io")),
};

const resources = JSON.parse(readFileSync(0)).filter(({ apiVersion }) => /coreos|cnpg/.test(apiVersion));
for (const resource of resources) new models[resource.kind](resource).validate();

console.log(resources.length);
