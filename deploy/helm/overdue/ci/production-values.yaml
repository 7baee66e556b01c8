# Uses most values: every role runs with its own database user and broker user, and the Prometheus Operator
# monitors them. Each role's Secret has the keys `database-url` and `amqp-url`. The API's Secret also has
# `api-token`, and the console's also `management-url`.
existingSecret: overdue
image: { repository: registry.example.com/shop/overdue, digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000" }
imagePullSecrets: [{ name: registry }]
settings:
  OVERDUE_PAYMENT_TIMEOUTS: 15m,30m
  OVERDUE_SHARDS: 4
  OVERDUE_WEBHOOKS: /etc/overdue/endpoints.toml
  OVERDUE_WECHAT_MCHID: "1900000001"
  OVERDUE_WECHAT_APPID: wxd678efh567hg6787
  OVERDUE_WECHAT_SERIAL_NO: 5157F09EFDC096DE15EBE81A47057A7232F1B8E1
  OVERDUE_WECHAT_PRIVATE_KEY_FILE: /etc/overdue/merchant.pem
  OVERDUE_WECHAT_API_V3_KEY_FILE: /etc/overdue/wechat-api-v3-key
  OVERDUE_WECHAT_PUBLIC_KEY_FILE: /etc/overdue/wechat.pem
  OVERDUE_WECHAT_PUBLIC_KEY_ID: PUB_KEY_ID_0119000000012024000000000000
  OVERDUE_ACCOUNT_APP_ALIPAY_APP_ID: "2021000000000002"
  OVERDUE_ACCOUNT_APP_ALIPAY_PRIVATE_KEY_FILE: /etc/overdue/merchant.pem
  OVERDUE_ACCOUNT_APP_ALIPAY_PUBLIC_KEY_FILE: /etc/overdue/alipay.pem
files: { secret: overdue-gateways, configMap: overdue-files }
roles:
  relay: { replicas: 3, existingSecret: overdue-relay }
  worker:
    replicas: 4
    existingSecret: overdue-worker
    settings: { OVERDUE_PIPELINES: 4 }
    resources: { requests: { cpu: "1", memory: 128Mi }, limits: { memory: 1Gi } }
    annotations: { example.com/owner: payments }
  sweep: { replicas: 2, existingSecret: overdue-worker, nodeSelector: { pool: shop }, tolerations: [{ key: shop, operator: Exists }] }
  webhooks: { replicas: 2, existingSecret: overdue-webhooks }
  api: { replicas: 3, existingSecret: overdue-api }
  console:
    replicas: 1
    existingSecret: overdue-console
    settings:
      OVERDUE_CONSOLE_USERS_FILE: /etc/overdue/users.toml
      OVERDUE_MANAGEMENT_URL_FILE: /run/secrets/overdue/management-url
shutdownSeconds: 45
nodeSelector: { kubernetes.io/arch: amd64 }
listen: "::"
migrate: { existingSecret: overdue-owner, roles: true }
topology: { existingSecret: overdue-owner }
networkPolicy:
  metricsFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
  clientsFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: shop } } }]
serviceMonitor: { enabled: true, labels: { release: prometheus } }
prometheusRule: { enabled: true, labels: { release: prometheus } }
dashboard: { enabled: true }
