{{- if .Values.metrics.prometheusRule.enabled }}
{{- /* alerts.yaml is a symbolic link to ops/prometheus/alerts.yaml. "helm package" stores its content. */}}
{{- $rules := .Files.Get "alerts.yaml" | replace "job=\"xcron\"" (printf "job=%q" (include "xcron.job" .)) | fromYaml }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "xcron.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "xcron.labels" . | fromYaml) .Values.metrics.prometheusRule.labels | toYaml | nindent 4 }}
spec:
  groups: {{- required "the chart's alerts.yaml has no rules: it must link to ops/prometheus/alerts.yaml" $rules.groups | toYaml | nindent 4 }}
{{- end }}
