# Pods in maintenance mode watch this value: see _maintenance.tpl.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "xcron.name" . }}-maintenance
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "xcron.labels" . | nindent 4 }}
data:
  enabled: {{ quote .Values.maintenance }}
