{{- with .Values.shopFile }}
{{- if not (contains "=" .) }}
{{- fail "shopFile must be the text of the file, not its path: use --set-file shopFile=shop.toml" }}
{{- end }}
{{- range $of := append (values $.Values.roles) $.Values }}
{{- if or ($of.settings).OVERDUE_SHOP_FILE ($of.settings).OVERDUE_SHOP_URL }}
{{- fail "shopFile is set: remove OVERDUE_SHOP_FILE and OVERDUE_SHOP_URL from the settings" }}
{{- end }}
{{- end }}
# The shop file may contain a password. Jobs must not mount this Secret, because they run before it exists.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "overdue.name" $ }}-shop-file
  labels: {{- include "overdue.labels" $ | nindent 4 }}
data:
  shop.toml: {{ b64enc . | quote }}
{{- end }}
