{{- range $role, $of := .Values.roles }}
{{- if gt (int $of.replicas) 0 }}
{{- $name := printf "%s-%s" (include "overdue.name" $) $role }}
{{- /* The console needs the shop and the gateways for its pages Doctor and Dry run. */}}
{{- $readsOrders := has $role (list "worker" "sweep" "api" "console") }}
{{- $shopFile := and $readsOrders $.Values.shopFile }}
{{- $credentials := and $readsOrders ($.Values.files).credentials }}
{{- $annotations := deepCopy ($of.annotations | default dict) }}
{{- with $shopFile }}{{ $_ := set $annotations "checksum/shop-file" (sha256sum .) }}{{ end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "overdue.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
spec:
  replicas: {{ $of.replicas }}
  # A new process is ready before an old one stops.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  selector:
    matchLabels:
      {{- include "overdue.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  template:
    metadata:
      labels:
        {{- include "overdue.labels" $ | nindent 8 }}
        app.kubernetes.io/component: {{ $role }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "overdue.pod" $ | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $.Values.shutdownSeconds 15 }}
      {{- include "overdue.placement" (list $ $of) | nindent 6 }}
      topologySpreadConstraints:
        {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "overdue.selector" $ | nindent 14 }}
              app.kubernetes.io/component: {{ $role }}
        {{- end }}
      containers:
        - name: {{ $role }}
          {{- include "overdue.container" $ | nindent 10 }}
            {{- if $shopFile }}
            - { name: shop-file, mountPath: /run/secrets/shop, readOnly: true }
            {{- end }}
            {{- if $credentials }}
            - { name: credentials, mountPath: /etc/overdue/credentials, readOnly: true }
            {{- end }}
          args: [run, --only, {{ $role }}]
          env:
            {{- include "overdue.environment" (list $ $of.settings) | nindent 12 }}
            - { name: OVERDUE_LISTEN, value: {{ eq $.Values.listen "::" | ternary "[::]:8080" "0.0.0.0:8080" | quote }} }
            - { name: OVERDUE_SHUTDOWN_TIMEOUT, value: {{ printf "%ds" (int $.Values.shutdownSeconds) }} }
            {{- if $shopFile }}
            - { name: OVERDUE_SHOP_FILE, value: /run/secrets/shop/shop.toml }
            {{- end }}
            {{- if eq $role "api" }}
            - { name: OVERDUE_API_TOKEN_FILE, value: /run/secrets/overdue/api-token }
            {{- end }}
          ports:
            - { name: http, containerPort: 8080 }
          {{- if has $role (list "api" "console") }}
          # Requests still arrive until the cluster has removed the pod from the service.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          {{- end }}
          # If PostgreSQL or RabbitMQ is unavailable, the process becomes unready but is not restarted.
          livenessProbe: { httpGet: { path: /healthz, port: http }, periodSeconds: 10, timeoutSeconds: 3, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 5, timeoutSeconds: 5 }
          resources: {{- toYaml ($of.resources | default $.Values.resources) | nindent 12 }}
      volumes:
        {{- include "overdue.volumes" (list $ ($of.existingSecret | default $.Values.existingSecret)) | nindent 8 }}
        {{- if $shopFile }}
        - name: shop-file
          secret: { secretName: {{ include "overdue.name" $ }}-shop-file, defaultMode: 0440 }
        {{- end }}
        {{- with $credentials }}
        - name: credentials
          secret: { secretName: {{ quote . }}, defaultMode: 0440 }
        {{- end }}
{{- if gt (int $of.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "overdue.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  # If PostgreSQL or RabbitMQ is unavailable, no pod is ready. This policy still allows nodes to be drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "overdue.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- end }}
{{- if has $role (list "api" "console") }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "overdue.labels" $ | nindent 4 }}
spec:
  selector:
    {{- include "overdue.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports:
    - { name: http, port: 80, targetPort: http }
{{- end }}
{{- end }}
{{- end }}
