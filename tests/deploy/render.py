"""Renders the Helm chart with a file of values and prints what came out, as JSON: `objects`, and what is wrong with them.

usage: render.py CHART VALUES [NAME=JSON ...]       (values that are set besides: roles.worker.replicas=3)
       render.py manifests FILE ...                 (manifests as they are)

EXISTING_OBJECTS renders an upgrade in a cluster with these objects: "secrets/one deployments/other", or none if empty.
"""

import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import kubernetes_validate
import yaml

VERSIONS = ["1.30", "1.37"]


def problems(object):
    """What the schemas of the oldest and of the newest supported Kubernetes find. Resources of operators are none of theirs."""
    if "." in object["apiVersion"].split("/")[0] and not object["apiVersion"].split("/")[0].endswith(".k8s.io"):
        return
    for version in VERSIONS:
        try:
            kubernetes_validate.validate(object, version, strict=True)
        except kubernetes_validate.ValidationError as error:
            where = "/".join(str(part) for part in error.path)
            yield f"{object['kind']} {object['metadata']['name']}, Kubernetes {version}: {where}: {error.message}"


class Cluster(BaseHTTPRequestHandler):
    """Mock of the Kubernetes API, for Helm's function `lookup`."""

    def do_GET(self):
        group, _, name = self.path.split("?")[0].partition("/namespaces/shop/")
        version, kind = {"/api/v1": ("v1", "Secret"), "/apis/apps/v1": ("apps/v1", "Deployment")}[group]

        if not name:
            resource = {"name": f"{kind.lower()}s", "kind": kind, "namespaced": True}
            self.respond({"groupVersion": version, "resources": [resource]})
        elif name in os.environ["EXISTING_OBJECTS"].split():
            self.respond({"apiVersion": version, "kind": kind})
        else:
            self.send_error(404)

    def respond(self, body):
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def start_cluster():
    """Starts the mock, and returns its kubeconfig."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Cluster)
    threading.Thread(target=server.serve_forever, daemon=True).start()

    cluster = {"name": "mock", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}
    context = {"name": "mock", "context": {"cluster": "mock"}}
    return json.dumps({"clusters": [cluster], "contexts": [context], "current-context": "mock"})


def chart(path, values):
    import helm_python

    report = helm_python.lint(path, values, strict=True)
    lint = [f"{message['path']}: {message['error']}" for message in report["messages"] if message["severity"] > 1]
    # Whatever Helm takes for a name: this one looks like a number.
    release = {"name": "123", "namespace": "shop"}
    loaded = helm_python.Chart.load(path)

    if "EXISTING_OBJECTS" in os.environ:
        with helm_python.Config(kubeconfig_content=start_cluster()) as cluster:
            rendered = cluster.render(loaded, values, is_install=False, is_upgrade=True, **release)
    else:
        rendered = loaded.render(values, **release)

    texts = [text for name, text in rendered.items() if name.endswith(".yaml")]
    return lint + report["errors"], [object for text in texts for object in yaml.safe_load_all(text) if object]


def main():
    first, *rest = sys.argv[1:]
    lint, objects = [], []
    try:
        if first == "manifests":
            for file in rest:
                with open(file) as text:
                    objects += [object for object in yaml.safe_load_all(text) if object]
        else:
            with open(rest[0]) as text:
                values = yaml.safe_load(text) or {}
            for setting in rest[1:]:
                name, value = setting.split("=", 1)
                *path, last = name.split(".")
                inner = values
                for part in path:
                    inner = inner.setdefault(part, {})
                inner[last] = json.loads(value)
            lint, objects = chart(first, values)
    except Exception as error:  # what Helm refuses
        lint = [f"{type(error).__name__}: {error}"]
    wrong = lint + [problem for object in objects for problem in problems(object)]
    json.dump({"objects": objects, "wrong": wrong}, sys.stdout)


main()
