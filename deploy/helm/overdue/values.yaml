# With these defaults, PostgreSQL needs a `max_connections` of 120, plus the connections of your services.

# Name of a Secret in this namespace. Create it before you install the chart. Its keys become files in /run/secrets/overdue:
#   database-url    required: postgres://user:password@host/database?sslmode=verify-full&sslrootcert=system
#   amqp-url        required: amqps://user:password@host/vhost
#   api-token       required for the role api: 16 bytes or more
# If you add other keys, such as the secret of an order service, name their files in `settings`. Do the same for
# the URL of RabbitMQ's management API: without it there are no queue metrics, and the alerts on queues cannot fire.
#   OVERDUE_MANAGEMENT_URL_FILE: /run/secrets/overdue/management-url
existingSecret: overdue

image:
  repository: overdue
  # Default: the appVersion of the chart.
  tag: ""
  # sha256:…; replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Environment variables for all processes; docs/reference/configuration.md lists them. Secrets are not allowed here.
settings:
  OVERDUE_PAYMENT_TIMEOUTS: 30m
  OVERDUE_LOG_FORMAT: json

# Names of a Secret and a ConfigMap whose keys become files in /etc/overdue, such as the webhook endpoints or the console's users.
files:
  secret: ""
  configMap: ""
  # Name of a Secret with the key files of payment gateways and of the shop's hook. Only worker, sweep, api and
  # console mount it, at /etc/overdue/credentials. Name the files in `settings`.
  credentials: ""

# Text of the shop file: `--set-file shopFile=shop.toml`. The chart stores it in a Secret for worker, sweep, api and
# console, and replaces their pods when it changes.
shopFile: ""

# A new release with `shopFile` runs `overdue watch start` before its first pod starts, with the Secret of `migrate`.
# `helm template` and Argo CD treat every release as new: with them, set this to false before `overdue go-live`.
watchFirst: true

# Each role with at least one replica gets a Deployment. A role can also have its own `settings`, `resources`, `nodeSelector`,
# `tolerations` and `annotations` for its pods, and its own `existingSecret`, so that it uses a database user and a broker user with
# fewer rights.
roles:
  relay: { replicas: 2 }
  worker: { replicas: 2 }
  sweep: { replicas: 2 }
  webhooks: { replicas: 0 }
  api: { replicas: 0 }
  console: { replicas: 0 }

resources:
  requests: { cpu: 100m, memory: 64Mi }
  limits: { memory: 512Mi }

# Nodes for the pods of the jobs, and of all roles without values of their own.
nodeSelector: {}
tolerations: []

# Set this to `::` in a cluster that only has IPv6.
listen: 0.0.0.0

# Time in seconds for a process to finish its work before it stops. Kubernetes kills it a few seconds after that.
shutdownSeconds: 20

# Jobs that run before any pod is replaced: `overdue migrate` before each installation, upgrade and rollback, then
# `overdue topology declare` before each installation and upgrade. If a job fails, the old pods stay.
migrate:
  enabled: true
  # Also create a database role for each part of Overdue, with only the rights that it needs. The database user must be allowed to
  # create roles.
  roles: false
  # Secret whose `database-url` has the owner of the tables as user. Default: the `existingSecret` at the top.
  existingSecret: ""
topology:
  enabled: true
  # Secret whose `amqp-url` has a user who may create exchanges and queues. If it also has a `database-url`, the virtual host is marked as
  # belonging to that database. Default: the `existingSecret` at the top.
  existingSecret: ""

# Clients that may connect, as the `from` list of a NetworkPolicy. If a list is empty, every pod in this namespace may connect.
networkPolicy:
  enabled: true
  # Clients of all roles, for health and metrics. If Prometheus is in another namespace, add it:
  #   [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
  metricsFrom: []
  # Clients of the roles api and console. If this list has entries and `metricsFrom` is empty, only these clients reach the two roles, so
  # Prometheus does not.
  clientsFrom: []

# `serviceMonitor` and `prometheusRule` need the Prometheus Operator. If Prometheus is in another namespace, add that namespace to
# `networkPolicy.metricsFrom`.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# ConfigMap with the dashboard, which Grafana's sidecar loads.
dashboard:
  enabled: false
  labels: { grafana_dashboard: "1" }
