{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "xcron.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "xcron.labels" . | fromYaml) .Values.metrics.podMonitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "xcron.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.metrics.podMonitor.interval }}
      # A node without a leader cannot verify a token from "xcron token create".
      authorization:
        credentials: { name: {{ include "xcron.secret" . }}, key: {{ include "xcron.metricsTokenKey" . | quote }} }
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ include "xcron.job" . | quote }} }
        # Unlike its address, the name of a pod survives a restart.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
