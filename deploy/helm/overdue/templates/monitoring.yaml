{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "overdue.name" . }}-metrics
  labels:
    {{- include "overdue.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # Processes that are not ready are scraped too, because their metrics matter most.
  publishNotReadyAddresses: true
  selector: {{- include "overdue.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8080, targetPort: http }
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "overdue.name" . }}
  labels: {{- merge (dict) .Values.serviceMonitor.labels (include "overdue.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "overdue.selector" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # The alerts select this job name.
        - { action: replace, targetLabel: job, replacement: overdue }
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "overdue.name" . }}
  labels: {{- merge (dict) .Values.prometheusRule.labels (include "overdue.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  {{- required "files/alerts.yml is missing: copy the chart together with the targets of its symbolic links" (.Files.Get "files/alerts.yml") | nindent 2 }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "overdue.name" . }}-dashboard
  labels: {{- merge (dict) .Values.dashboard.labels (include "overdue.labels" . | fromYaml) | toYaml | nindent 4 }}
data:
  overdue.json: |
    {{- required "files/dashboard.json is missing: copy the chart together with the targets of its symbolic links" (.Files.Get "files/dashboard.json") | nindent 4 }}
{{- end }}
