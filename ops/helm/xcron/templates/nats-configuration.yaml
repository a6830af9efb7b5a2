{{- if eq .Values.mode "sidecar" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "xcron.name" . }}-nats
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "xcron.labels" . | nindent 4 }}
data:
  nats.conf: | {{- include "xcron.natsConf" . | nindent 4 }}
{{- end }}
