{{- /* The jobs run, one after the other, before any object of the release changes.
A rollback only runs `migrate`, so it needs no broker. */}}
{{- $jobs := list
  (dict "name" "migrate" "weight" "-2" "hook" "pre-install,pre-upgrade,pre-rollback" "of" .Values.migrate
        "args" (.Values.migrate.roles | ternary (list "migrate" "--roles") (list "migrate")))
  (dict "name" "topology" "weight" "-1" "hook" "pre-install,pre-upgrade" "of" .Values.topology
        "args" (list "topology" "declare")) }}
{{- if include "overdue.startsWatch" . }}
{{- $jobs = append $jobs
  (dict "name" "watch" "weight" "0" "hook" "pre-install,pre-upgrade" "args" (list "watch" "start")
        "of" (dict "enabled" true "existingSecret" .Values.migrate.existingSecret)) }}
{{- end }}
{{- range $job := $jobs }}
{{- if $job.of.enabled }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "overdue.name" $ }}-{{ $job.name }}
  labels: {{- include "overdue.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $job.hook }}
    helm.sh/hook-weight: {{ $job.weight | quote }}
    # A failed job is kept, so that its log can be read.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 4
  template:
    metadata:
      labels:
        {{- include "overdue.labels" $ | nindent 8 }}
        app.kubernetes.io/component: {{ $job.name }}
    spec:
      {{- include "overdue.pod" $ | nindent 6 }}
      {{- include "overdue.placement" (list $ dict) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ $job.name }}
          {{- include "overdue.container" $ | nindent 10 }}
          args: {{ toJson $job.args }}
          env:
            {{- include "overdue.environment" (list $ dict) | nindent 12 }}
          resources: {{- toYaml $.Values.resources | nindent 12 }}
      volumes:
        {{- include "overdue.volumes" (list $ ($job.of.existingSecret | default $.Values.existingSecret)) | nindent 8 }}
{{- end }}
{{- end }}
